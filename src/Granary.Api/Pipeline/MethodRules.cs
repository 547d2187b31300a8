namespace Granary.Api.Pipeline;

/// <summary>The exceptions that a method needs from the pipeline's rules.</summary>
[Flags]
internal enum MethodRules
{
    None = 0,

    /// <summary>A learner serves the method.</summary>
    OnLearner = 1,

    /// <summary>A learner serves the method's range request if it is serializable.</summary>
    SerializableOnLearner = 2,

    /// <summary>Errors keep only their message. In etcd, the lock and election services are clients of the others and lose the status code.</summary>
    HidesStatusCode = 4,

    /// <summary>No rate applies: to keep-alives, so that leases survive, and to the methods that lift a limit.</summary>
    NotRateLimited = 8,

    /// <summary>The stream has no end of its own, so it must not outlast an identity provider's token, or a password.</summary>
    EndsWithToken = 16,

    /// <summary>The request timeout ends when the service starts, because the method waits or works for as long as it needs.</summary>
    Unlimited = 32,

    /// <summary>A store's rates delay the stream's messages, and never reject its start, which etcd's Go client would not retry.</summary>
    OnlyPaced = 64,
}
