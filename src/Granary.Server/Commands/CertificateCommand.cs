using System.CommandLine;
using System.Security.Cryptography;
using Granary.Platform;
using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary><c>granary certificate</c>: writes the files with which any etcd client connects to a cluster that has a secret.</summary>
internal static class CertificateCommand
{
    public static Command Create()
    {
        var secret = new SecretArgument("the cluster");
        var directory = new Argument<string>("directory") { Description = "A new or empty directory for ca.pem, cert.pem and key.pem." };
        var command = new Command("certificate", "Write a client certificate from a cluster's secret, for etcdctl and other etcd clients.")
        {
            directory,
            secret.Option,
        };
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(
            () => Task.FromResult(Write(secret.Require(parsed), parsed.GetRequiredValue(directory))), cancellationToken));
        return command;
    }

    private static int Write(ClusterSecret secret, string directory)
    {
        if (directory.Length == 0 || (Directory.Exists(directory) && Directory.EnumerateFileSystemEntries(directory).Any()))
        {
            throw new SettingsException($"\"{directory}\" cannot be used: name a new or empty directory");
        }

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var certificate = secret.IssueForClient(key);
        PrivateFiles.CreateDirectory(directory);
        Save("ca.pem", "CACERT", secret.Authorities.ExportCertificatePems());
        Save("cert.pem", "CERT", certificate.ExportCertificatePem());
        Save("key.pem", "KEY", key.ExportPkcs8PrivateKeyPem());
        return 0;

        void Save(string name, string variable, string pem)
        {
            var path = Path.GetFullPath(Path.Combine(directory, name));
            PrivateFiles.WriteAllText(path, pem + "\n");
            Console.WriteLine($"export ETCDCTL_{variable}='{path.Replace("'", @"'\''", StringComparison.Ordinal)}'");
        }
    }
}
