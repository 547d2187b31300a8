<!-- What Orleans' dashboard needs by reflection, and Roots.xml does not have. -->
<Directives>
  <Application>
    <!-- Its routes get the parameters of a query by the conversions of this type. -->
    <Assembly Name="Microsoft.Extensions.Primitives">
      <Type Name="Microsoft.Extensions.Primitives.StringValues" Dynamic="Required All" />
    </Assembly>
    <!-- Its routes' answers are awaited if their type has these methods. -->
    <Assembly Name="System.Private.CoreLib">
      <Type Name="System.Threading.Tasks.Task`1[[Microsoft.AspNetCore.Http.IResult,Microsoft.AspNetCore.Http.Abstractions]]">
        <Method Name="GetAwaiter" Dynamic="Required All" />
      </Type>
      <Type Name="System.Runtime.CompilerServices.TaskAwaiter`1[[Microsoft.AspNetCore.Http.IResult,Microsoft.AspNetCore.Http.Abstractions]]" Dynamic="Required All" />
    </Assembly>
    <!-- Its counters have a queue of numbers. To write one, System.Text.Json looks for how to make one. -->
    <Assembly Name="System.Collections.Immutable">
      <Type Name="System.Collections.Immutable.ImmutableQueue">
        <Method Name="CreateRange" Dynamic="Required All">
          <GenericArgument Name="System.Int32,System.Private.CoreLib" />
        </Method>
      </Type>
    </Assembly>
    <!-- It reads the silo's life cycle from private fields, and finds a grain's state by a method of the grain factory. -->
    <Assembly Name="Orleans.Core">
      <Type Name="Orleans.GrainFactory" Dynamic="Required All" />
      <Type Name="Orleans.LifecycleSubject" Dynamic="Required All" />
      <Type Name="Orleans.LifecycleSubject+OrderedObserver" Dynamic="Required All" />
    </Assembly>
    <Assembly Name="Orleans.Core.Abstractions">
      <Type Name="Orleans.LifecycleExtensions+Observer" Dynamic="Required All" />
      <Type Name="Orleans.LifecycleExtensions+StartupObserver" Dynamic="Required All" />
    </Assembly>
    <Assembly Name="Orleans.Runtime">
      <Type Name="Orleans.Runtime.SiloLifecycleSubject" Dynamic="Required All" />
      <Type Name="Orleans.Runtime.SiloLifecycleSubject+MonitoredObserver" Dynamic="Required All" />
    </Assembly>
  </Application>
</Directives>
