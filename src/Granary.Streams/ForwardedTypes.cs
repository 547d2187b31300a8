using System.Runtime.CompilerServices;
using Granary.Streams;
using Granary.Streams.Subscribers;
using OrleansCodeGen.Granary.Streams;

#pragma warning disable RS0041 // Generated members have no nullable annotations.

// Programs that were compiled against a release expect these types in this assembly.
[assembly: TypeForwardedTo(typeof(Commit))]
[assembly: TypeForwardedTo(typeof(CommitStream))]
[assembly: TypeForwardedTo(typeof(DurableSubscriptionOptions))]
[assembly: TypeForwardedTo(typeof(FailedCommit))]
[assembly: TypeForwardedTo(typeof(RevisionCompactedException))]
[assembly: TypeForwardedTo(typeof(RevisionToken))]

#pragma warning disable RS0016 // The analyzer would track these too, but they are not a part of the API.

// The serializers that Orleans has generated in those programs refer to these.
[assembly: TypeForwardedTo(typeof(Codec_Commit))]
[assembly: TypeForwardedTo(typeof(Codec_RevisionCompactedException))]
[assembly: TypeForwardedTo(typeof(Codec_RevisionToken))]
[assembly: TypeForwardedTo(typeof(Copier_RevisionCompactedException))]

// Grain state in JSON names these with this assembly.
[assembly: TypeForwardedTo(typeof(KeyStream))]
[assembly: TypeForwardedTo(typeof(KeyStreamHandle))]
