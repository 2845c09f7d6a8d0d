"""gatehousectl doctor against etcd."""

from tests.e2e import doctor_test, support
from tests.lib import cluster


class Etcd34(doctor_test.Doctor):
    kind = cluster.ETCD_34


class Etcd37(doctor_test.Doctor):
    kind = cluster.ETCD_37


if __name__ == "__main__":
    support.main()
