#pragma warning disable IDE0130 // The namespace is how the tool is recognized.
namespace Microsoft.Extensions.ApiDescription.Tool.Commands;

/// <summary>Stands for the services that the generator of OpenAPI documents adds to a host before it starts it.</summary>
internal sealed class DocumentTool;
