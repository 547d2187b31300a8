using System.Runtime.CompilerServices;

// Native calls pass only plain numbers and pointers, so no marshalling stubs have to be generated at run time.
[assembly: DisableRuntimeMarshalling]
