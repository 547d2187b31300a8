using System.Net;
using System.Text;

namespace Granary.Backup.Tests;

/// <summary>The AWS SDK loads its client for roles by reflection, which must also work in the native build. A listener plays both STS and S3.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class WebIdentityTests : BackupTest
{
    [Fact]
    public async Task A_service_account_token_is_exchanged_for_credentials_at_the_endpoint_from_the_environment()
    {
        var endpoint = $"http://127.0.0.1:{LoopbackPorts.Take()}/";
        using var listener = new HttpListener { Prefixes = { endpoint } };
        listener.Start();
        await File.WriteAllTextAsync(PathOf("token"), "the-web-identity", Cancellation);
        (string, string)[] variables =
        [
            .. S3Server.Variables, ("AWS_ACCESS_KEY_ID", ""), ("AWS_SECRET_ACCESS_KEY", ""), ("AWS_WEB_IDENTITY_TOKEN_FILE", PathOf("token")),
            ("AWS_ROLE_ARN", "arn:aws:iam::123456789012:role/granary"), ("AWS_ENDPOINT_URL", endpoint),
        ];
        var listing = Tool.End(Tool.StartGranary(variables, ["backup", "list", "s3://bucket/empty"]), Cancellation);

        var exchange = await Next();
        using var body = new StreamReader(exchange.Request.InputStream);
        Assert.Contains("WebIdentityToken=the-web-identity", await body.ReadToEndAsync(Cancellation), StringComparison.Ordinal);
        Respond(exchange, $"""
            <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
            <AccessKeyId>TEMPORARY</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>session</SessionToken><Expiration>{DateTime.UtcNow.AddHours(1):O}</Expiration>
            </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>
            """);

        var list = await Next();
        Assert.Contains("Credential=TEMPORARY/", list.Request.Headers["Authorization"], StringComparison.Ordinal);
        Respond(list, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
        MustFail(await listing, "holds no backup");

        async Task<HttpListenerContext> Next()
        {
            var request = listener.GetContextAsync();
            return await Task.WhenAny(request, listing) == request ? await request : throw new InvalidOperationException((await listing).All);
        }
    }

    private static void Respond(HttpListenerContext context, string xml) => context.Response.Close(Encoding.UTF8.GetBytes(xml), willBlock: true);
}
