using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Granary.Backup.Tests;

/// <summary>S3 servers and environments that are strict, misconfigured or stalled.</summary>
public sealed class S3ProtocolTests : BackupTest
{
    private const string Listed = "holds no backup";

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_response_that_stalls_in_its_body_is_retried()
    {
        await File.WriteAllTextAsync(PathOf("token"), "identity", Cancellation);
        var role = new ScriptedS3.Response($"""
            <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
            <AccessKeyId>A</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
            <Expiration>{DateTime.UtcNow.AddHours(1):O}</Expiration>
            </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>
            """);
        (string, string)[] webIdentity =
        [
            ("AWS_ACCESS_KEY_ID", ""), ("AWS_SECRET_ACCESS_KEY", ""), ("AWS_WEB_IDENTITY_TOKEN_FILE", PathOf("token")),
            ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/granary"),
        ];

        // Concurrently, because each waits for the real timeout.
        await Task.WhenAll(Stall(ScriptedS3.EmptyListing), Stall(Error(503, "SlowDown")), Stall(role, webIdentity));

        async Task Stall(ScriptedS3.Response first, params (string, string)[] variables)
        {
            var requests = 0;
            await using var s3 = new ScriptedS3(request => Interlocked.Increment(ref requests) == 1 ? first with { Stalls = true }
                : request.Has("POST") ? role
                : ScriptedS3.EmptyListing);
            MustFail(await List(s3.Endpoint, variables), Listed);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [SuppressMessage("Security", "CA5351", Justification = "S3 defines this checksum.")]
    public async Task Every_upload_and_part_has_the_checksum_that_object_lock_requires()
    {
        var requests = new ConcurrentQueue<ScriptedS3.Request>();
        await using var s3 = new ScriptedS3(request =>
        {
            requests.Enqueue(request);
            return request.Has("GET") ? ScriptedS3.EmptyListing : new(request.Has("PUT") ? "" : "<Result><UploadId>u</UploadId></Result>");
        });
        await using var server = Server.NotStarted(
            Product.Granary, "--engine=embedded", $"--backup-url=s3://bucket?endpoint={s3.Endpoint}", "--backup-base-interval=1s");
        Array.ForEach(S3Server.Variables, variable => server.Variables[variable.Name] = variable.Value);
        await server.StartAgain(Cancellation);
        await Task.WhenAll(Enumerable.Range(0, 6).Select(key => Put(server, $"{key}", new string('v', 1 << 20))));
        await Logs(server, "new base snapshot at revision 7,");

        Assert.Contains(requests, static request => request.Has("partNumber=2"));
        Assert.All(
            requests.Where(static request => request.Has("PUT")),
            static put => Assert.Equal(Convert.ToBase64String(MD5.HashData(put.Body)), put.Headers["Content-MD5"]));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_unknown_ca_is_named_with_a_remedy_that_works()
    {
        var authority = new Authority(PathOf(""), "private");
        var (file, key) = authority.Issue("s3");
        using var certificate = X509Certificate2.CreateFromPemFile(file, key);
        await using var s3 = new ScriptedS3(static _ => ScriptedS3.EmptyListing, certificate);
        MustFail(await List(s3.Endpoint), "unknown CA: set SSL_CERT_FILE");
        MustFail(await List(s3.Endpoint, ("SSL_CERT_FILE", authority.CertificateFile)), Listed);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_proxy_of_the_environment_is_used()
    {
        await using var direct = new ScriptedS3(static _ => Error(403, "AccessDenied"));
        await using var proxy = new ScriptedS3(static _ => ScriptedS3.EmptyListing);
        MustFail(await List(direct.Endpoint, ("http_proxy", proxy.Endpoint), ("no_proxy", ""), ("NO_PROXY", "")), Listed);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_object_may_be_larger_than_a_buffered_response()
    {
        const string Name =
            "0000000000000001/bases/00000000000000000001_r1_20200101T000000.000Z_0000000000000001_0000000000000000-0_start.db";
        var content = new byte[20 << 20];
        var body = Encoding.Latin1.GetString([.. content, .. SHA256.HashData(content)]);
        var listing = $"<ListBucketResult><Contents><Key>{Name}</Key><Size>{body.Length}</Size></Contents></ListBucketResult>";
        await using var s3 = new ScriptedS3(request => new(request.Has(Name) ? body : listing));
        var verification = Tool.StartGranary(S3Server.Variables, ["backup", "verify", $"s3://bucket?endpoint={s3.Endpoint}"]);
        MustSucceed(await Tool.End(verification, Cancellation));
    }

    [Theory]
    [InlineData("AWS_ACCESS_KEY_ID")]
    [InlineData("AWS_SECRET_ACCESS_KEY")]
    public async Task A_credential_with_a_newline_is_named_but_not_shown(string variable)
    {
        await using var s3 = new ScriptedS3(static _ => Error(403, "SignatureDoesNotMatch"));
        var run = await List(s3.Endpoint, (variable, "hunter2\n"));
        MustFail(run, $"{variable} contains a newline");
        Assert.DoesNotContain("hunter2", run.All, StringComparison.Ordinal);
    }

    private static ScriptedS3.Response Error(int status, string code) => new($"<Error><Code>{code}</Code></Error>", status);

    private static async Task<Tool> List(string endpoint, params (string, string)[] variables)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        deadline.CancelAfter(Deadline);
        string[] command = ["backup", "list", $"s3://bucket?endpoint={endpoint}"];
        var process = Tool.StartGranary([.. S3Server.Variables, ("AWS_ENDPOINT_URL", endpoint), .. variables], command);
        return await Tool.End(process, deadline.Token);
    }
}
