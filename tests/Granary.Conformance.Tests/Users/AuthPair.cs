using Google.Protobuf;
using Granary.Conformance.Tests.Compatibility;
using Grpc.Core;
using Xunit.Sdk;

namespace Granary.Conformance.Tests.Users;

/// <summary>A pair of servers with fast logins, and each user's tokens for both.</summary>
public class AuthPair() : Pair("--bcrypt-cost=4")
{
    public const string RootPassword = "root's";

    // The tokens by user. A name that is not listed is sent verbatim, as an invalid token.
    private protected Dictionary<string, (string Etcd, string Subject)> Tokens { get; } = [];

    /// <summary>Sends the same request to both servers, as a logged-in user or anonymously.</summary>
    internal async Task<(Answer Etcd, Answer Subject)> AskAs(string? user, IMessage request, CancellationToken cancellationToken)
    {
        var (etcd, subject) = user is null ? (null, null)
            : Tokens.TryGetValue(user, out var tokens) ? (tokens.Etcd, tokens.Subject)
            : (user, user);
        var ofEtcd = Calls.Invoke(Etcd, request, cancellationToken, Headers(etcd));
        var ofSubject = Calls.Invoke(Subject, request, cancellationToken, Headers(subject));
        return (await ofEtcd, await ofSubject);
    }

    /// <summary>Logs a user in on both servers. The responses must match except for the token.</summary>
    internal async Task<Answer> LogIn(string user, string password, CancellationToken cancellationToken)
    {
        var request = new AuthenticateRequest { Name = user, Password = password };
        var (etcd, subject) = await AskAs(null, request, cancellationToken);
        if (etcd.Message is AuthenticateResponse fromEtcd && subject.Message is AuthenticateResponse fromSubject)
        {
            Tokens[user] = (fromEtcd.Token, fromSubject.Token);
            Assert.Matches("^[a-zA-Z]{16}\\.[0-9]+$", fromSubject.Token);
            fromEtcd.Token = fromSubject.Token = "";
        }

        return etcd == subject ? subject : throw new XunitException($"log-in of {user}\netcd:    {etcd}\nsubject: {subject}");
    }

    /// <summary>Creates a user without roles on both servers, and logs it in.</summary>
    internal virtual async Task AddAndLogIn(string user, CancellationToken cancellationToken)
    {
        var (etcd, subject) = await AskAs("root", AuthTest.AddUser(user, "p"), cancellationToken);
        Assert.Equal(etcd, subject);
        Assert.NotNull((await LogIn(user, "p", cancellationToken)).Message);
    }

    internal override async Task Reset(CancellationToken cancellationToken)
    {
        await Clear(cancellationToken);
        await base.Reset(cancellationToken);
    }

    /// <summary>Turns authentication off and removes all users and roles.</summary>
    internal async Task Clear(CancellationToken cancellationToken)
    {
        // The calls that follow depend on the previous test.
        CallNotes.LeaveOut();
        foreach (var server in (Server[])[Etcd, Subject])
        {
            var auth = new Auth.AuthClient(server.Calls);
            var headers = new Metadata();
            try
            {
                var token = await auth.AuthenticateAsync(
                    new AuthenticateRequest { Name = "root", Password = RootPassword }, cancellationToken: cancellationToken);
                headers.Add("token", token.Token);
                await auth.AuthDisableAsync(new AuthDisableRequest(), headers, cancellationToken: cancellationToken);
            }
            catch (RpcException exception) when (exception.StatusCode == StatusCode.FailedPrecondition)
            {
                // Authentication is already disabled.
            }

            foreach (var user in (await auth.UserListAsync(new AuthUserListRequest(), cancellationToken: cancellationToken)).Users)
            {
                await auth.UserDeleteAsync(new AuthUserDeleteRequest { Name = user }, cancellationToken: cancellationToken);
            }

            foreach (var role in (await auth.RoleListAsync(new AuthRoleListRequest(), cancellationToken: cancellationToken)).Roles)
            {
                await auth.RoleDeleteAsync(new AuthRoleDeleteRequest { Role = role }, cancellationToken: cancellationToken);
            }
        }

        Tokens.Clear();
    }

    private protected static Metadata? Headers(string? token) => token is null ? null : new Metadata { { "token", token } };
}
