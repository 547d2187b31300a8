using Google.Protobuf;

namespace Granary.Conformance.Tests.Users;

/// <summary>A pair in which a user with a password on etcd is a rule on Granary, whose calls have an identity provider's token.</summary>
public sealed class ExternalAuthPair : AuthPair
{
    // It lives as long as the servers, which outlast this object.
    private static readonly TestIssuer Issuer = new();

    protected override string[] OfGranary => [Issuer.Flag];

    internal override async Task AddAndLogIn(string user, CancellationToken cancellationToken)
    {
        await base.AddAndLogIn(user, cancellationToken);
        if (TestSupport.Subject.IsGranary)
        {
            await ChangeSubject(new AuthUserDeleteRequest { Name = user });
            await ChangeSubject(new AuthUserAddRequest { Name = user, Options = new UserAddOptions { NoPassword = true } });
            var parts = user.Split(':');
            Tokens[user] = (Tokens[user].Etcd, parts[0] == "oidc" ? Issuer.Token(parts[2]) : Issuer.Token("root", "other", parts[2]));

            // Keeps the auth revisions equal.
            await Calls.Invoke(Etcd, AuthTest.AddRole("filler"), cancellationToken, Headers(Tokens["root"].Etcd));
            await Calls.Invoke(Etcd, new AuthRoleDeleteRequest { Role = "filler" }, cancellationToken, Headers(Tokens["root"].Etcd));
        }

        // Unlike a user, an identity without any role may not even grant a lease.
        await AskAs("root", AuthTest.AddRole("empty"), cancellationToken);
        await AskAs("root", AuthTest.GrantRole(user, "empty"), cancellationToken);

        async Task ChangeSubject(IMessage request) =>
            Assert.NotNull((await Calls.Invoke(Subject, request, cancellationToken, Headers(Tokens["root"].Subject))).Message);
    }
}
