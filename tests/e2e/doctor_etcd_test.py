"""gatehousectl doctor against etcd."""

import doctor_test

import support
from support import cluster


class Etcd34(doctor_test.Doctor):
    kind = cluster.ETCD_34


class Etcd37(doctor_test.Doctor):
    kind = cluster.ETCD_37


if __name__ == "__main__":
    support.main()
