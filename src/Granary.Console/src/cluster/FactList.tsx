/** Names with their values. */
export function FactList({ facts }: { facts: [name: string, fact: string][] }) {
  return (
    <dl class="facts wide">
      {facts.map(([name, fact]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{fact}</dd>
        </div>
      ))}
    </dl>
  );
}
