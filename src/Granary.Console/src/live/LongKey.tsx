const keptCharacters = 16;

// Splitting such text would change its order.
const rightToLeft = /[\p{Script=Arabic}\p{Script=Hebrew}\p{Script=Syriac}\p{Script=Thaana}]/u;

/** A key on one line. If it does not fit, its middle is cut, because keys with a common prefix differ at the end. */
export function LongKey({ text }: { text: string }) {
  const characters = Array.from(text);
  const split = rightToLeft.test(text) ? characters.length : -keptCharacters;
  return (
    <bdi class="long-key" title={text}>
      <span>{characters.slice(0, split).join('')}</span>
      <span>{characters.slice(split).join('')}</span>
    </bdi>
  );
}
