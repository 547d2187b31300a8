namespace Granary.TestSupport;

/// <summary>Locates the etcd binaries that Granary is compared with.</summary>
public static class EtcdBinaries
{
    public static string Etcd => Path.Combine(Needs.Use(Need.Etcd), "etcd");

    public static string Etcdctl => Path.Combine(Needs.Use(Need.Etcd), "etcdctl");

    public static string Etcdutl => Path.Combine(Needs.Use(Need.Etcd), "etcdutl");
}
