using Granary.Client;

namespace Granary.Hosting.InProcess;

/// <summary>Registers the in-process client. The type distinguishes it from a client of another store.</summary>
internal sealed class InProcessClientRegistration(Func<IServiceProvider, IGranaryClient> create)
    : ServiceDescriptor(typeof(IGranaryClient), create, ServiceLifetime.Singleton);
