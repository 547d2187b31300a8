<linker>
  <!-- The service container rejects every open generic service over a value type, because its code might be missing.
       Orleans resolves codecs that way, and Roots.xml keeps their code. -->
  <assembly fullname="Microsoft.Extensions.DependencyInjection">
    <type fullname="Microsoft.Extensions.DependencyInjection.ServiceLookup.CallSiteFactory">
      <method signature="System.Void VerifyOpenGenericAotCompatibility(System.Type,System.Type[])" body="stub" />
    </type>
  </assembly>
  <!-- Only a browser's debugger requests this source map, which would be a tenth of the program. -->
  <assembly fullname="Orleans.Dashboard">
    <resource name="Orleans.Dashboard.wwwroot.index.min.js.map" action="remove" />
  </assembly>
</linker>
