using System.Security.Cryptography;
using Granary.Gateway;
using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Http;
using Granary.Security.Jwt;
using Granary.Security.Tls;
using Granary.Settings;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Fuzz.Tests;

/// <summary>Regression tests for what the fuzz targets found, each with its input.</summary>
public sealed class FoundTests(FuzzedServer server) : IClassFixture<FuzzedServer>, IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-found-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void A_key_whose_curve_is_written_out_in_numbers_is_refused_in_words()
    {
        using var named = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var key = ECDsa.Create(named.ExportExplicitParameters(includePrivateParameters: true));
        Refused("ES256", key.ExportPkcs8PrivateKeyPem());
    }

    [Fact]
    public void A_key_on_a_curve_that_the_platform_lacks_is_refused_in_words()
    {
        var pem = OnUnknownCurve();
        Refused("ES256", pem);

        var authority = new Authority(_directory, "authority");
        var (certificate, key) = authority.Issue("server");
        File.WriteAllText(key, pem);
        Assert.Throws<SettingsException>(() => CertificateFiles.Read(new TlsOptions { CertificateFile = certificate, KeyFile = key }));
    }

    // After a valid frame: one with an invalid flag byte, and one whose bytes are not a message.
    [Theory]
    [InlineData("/etcdserverpb.Lease/LeaseKeepAlive", "0000000000744F79155A6951F285774074386235B3")]
    [InlineData("/etcdserverpb.Lease/LeaseKeepAlive", "00000000000000000003FFFFFF")]
    [InlineData("/etcdserverpb.Watch/Watch", "0000000000744F79155A6951F285774074386235B3")]
    [InlineData("/etcdserverpb.Watch/Watch", "00000000000000000003FFFFFF")]
    [InlineData("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "00000000023A000000000003FFFFFF")]
    public async Task A_stream_that_ends_in_a_malformed_message_gets_an_error_and_no_fault_is_logged(string path, string frames)
    {
        using var client = Channels.RawHttp2(server.Server.Address);
        var status = await RawGrpc.Call(client, path, Convert.FromHexString(frames), Cancellation)
            .WaitAsync(FuzzedServer.Deadline, Cancellation);
        Assert.Equal(StatusCode.Internal, status.StatusCode);
        CallOracle.MustBeMapped(status.StatusCode, status.Detail, waits: false);
        await server.MustBeWell();
    }

    /// <summary>
    /// Clients that start calls and immediately reset them must not make other clients wait until each such call has been served.
    /// </summary>
    [Fact]
    public async Task A_call_that_was_canceled_before_its_start_is_not_started()
    {
        var begun = false;
        Task Serve(HttpContext context)
        {
            begun = true;
            return Task.CompletedTask;
        }

        var front = new HttpDispatcher(
            new HttpHandlers(Serve, Serve, Gateway: null, PlainKeys: null, Console: null), null!, new ServerOptions(),
            static () => false, NullLogger.Instance);
        foreach (var isLeft in (bool[])[true, false])
        {
            var context = new DefaultHttpContext { RequestAborted = new CancellationToken(isLeft) };
            context.Request.ContentType = "application/grpc";
            await front.Serve(context);
            Assert.Equal(!isLeft, begun);
        }
    }

    private void Refused(string method, string pem)
    {
        var file = Path.Combine(_directory, "key");
        File.WriteAllText(file, pem);
        Assert.Throws<SettingsException>(() => JwtKeys.Read(new JwtOptions(method, null, file, TimeSpan.FromMinutes(1))));
    }

    private static string OnUnknownCurve()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var encoded = key.ExportPkcs8PrivateKey();

        // The last number of the curve's name, 1.2.840.10045.3.1.7.
        byte[] name = [0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07];
        encoded[encoded.AsSpan().IndexOf(name) + name.Length - 1]++;
        return PemEncoding.WriteString("PRIVATE KEY", encoded);
    }
}
