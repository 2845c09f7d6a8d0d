"""gatehousectl doctor against etcd, and the causes that a proxy in front of etcd names."""

from tests.e2e import causes_test, doctor_test, support
from tests.lib import cluster


class Etcd34(doctor_test.Doctor):
    kind = cluster.ETCD_34


class Etcd37(doctor_test.Doctor):
    kind = cluster.ETCD_37


class CausesOnEtcd34(causes_test.Causes):
    kind = cluster.ETCD_34


class CausesOnEtcd37(causes_test.Causes):
    kind = cluster.ETCD_37


if __name__ == "__main__":
    support.main()
