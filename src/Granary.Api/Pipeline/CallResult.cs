using Granary.Mvcc.Errors;

namespace Granary.Api.Pipeline;

/// <summary>The outcome of a unary call: either a response or a failure.</summary>
internal readonly record struct CallResult<T>(T? Response, EtcdException? Failure);
