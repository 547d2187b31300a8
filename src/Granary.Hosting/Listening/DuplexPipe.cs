using System.IO.Pipelines;

namespace Granary.Hosting.Listening;

/// <summary>The transport of a connection whose reader or writer has been wrapped.</summary>
internal sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;
