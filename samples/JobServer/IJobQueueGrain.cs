namespace Granary.Samples.JobServer;

/// <summary>Accepts jobs from Orleans clients. The OrleansClient sample compiles this file too; an application would share it as a library.</summary>
/// <remarks>The alias gives the two copies one name in messages. Without it, the name would include the assembly.</remarks>
[Alias("job-queue")]
internal interface IJobQueueGrain : IGrainWithStringKey
{
    /// <summary>Stores a job, and returns its ID.</summary>
    Task<string> Submit(string text, CancellationToken cancellationToken);
}
