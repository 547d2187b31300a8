namespace Granary.TestSupport;

/// <summary>Something that a test needs besides the .NET SDK. The script <c>tests/need</c> has a probe for each.</summary>
public enum Need
{
    /// <summary>etcd, etcdctl and etcdutl.</summary>
    Etcd,
    Postgres,
    PgBouncer,
    Redis,
    Patroni,
    Kubernetes,
    Helm,
    SeaweedFS,
    Promtool,
    Chromium,
    Curl,
    Jq,
    OpenSsl,
    Faketime,

    /// <summary>A Python with the etcd3gw client.</summary>
    Etcd3gw,

    /// <summary>A JDK, and the class path of Java's gRPC library.</summary>
    GrpcJava,

    /// <summary>Node.js with npm's etcd3 client.</summary>
    NpmEtcd3,

    /// <summary>Node.js with npm's oidc-provider.</summary>
    NpmOidcProvider,

    /// <summary>A server that was built with its web console.</summary>
    ConsoleBundle,

    /// <summary>The script command of util-linux, which gives a program a terminal.</summary>
    Terminal,

    /// <summary>A C compiler and linker.</summary>
    Linker,

    /// <summary>strace, and the permission to attach it to a running process.</summary>
    Strace,

    /// <summary>The repository's history, from which the tests build earlier releases.</summary>
    GitHistory,

    /// <summary>Linux, with <c>/proc</c> and the whole loopback network.</summary>
    Linux,

    /// <summary>The permission to mount file systems.</summary>
    Mounts,

    /// <summary>The permission and the programs to mount an ext4 image.</summary>
    LoopDevices,

    /// <summary>The permission and the programs to set up a network namespace.</summary>
    NetworkNamespaces,
    UserNamespaces,
}
