/** JSON as it was written. JavaScript's own values would round large integers, turn 1.0 into 1, reorder numeric names and drop repeated ones. */
export type Json = { literal: string } | { isArray: boolean; members: Member[] };

/** The name is a string literal with its quotes, or empty in an array. */
export type Member = readonly [name: string, value: Json];

const token = /"[^"\\]*(?:\\.[^"\\]*)*"|[[\]{}]|[^\s"[\]{},:]+/g;
const maxDepth = 200;

/** The parser's message if the text is not JSON; otherwise null. A byte order mark is allowed. */
export function syntaxErrorOf(text: string): string | null {
  try {
    JSON.parse(text.replace(/^\ufeff/, ''));
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Reads a JSON object or array; undefined if the text is neither, or is nested too deeply to show. */
export function parseExactly(text: string): Json | undefined {
  if (!/^\s*[[{]/.test(text) || syntaxErrorOf(text) !== null) {
    return undefined;
  }
  const root = { isArray: true, members: [] as Member[] };
  const open = [root];
  let name = '';
  for (const [next] of text.matchAll(token)) {
    const parent = open.at(-1)!;
    if (next === ']' || next === '}') {
      open.pop();
    } else if (!parent.isArray && name === '') {
      name = next;
    } else {
      const inner = next === '[' || next === '{' ? { isArray: next === '[', members: [] } : null;
      parent.members.push([name, inner ?? { literal: next }]);
      name = '';
      if (inner && open.push(inner) > maxDepth) {
        return undefined;
      }
    }
  }
  return root.members[0]![1];
}

/** Removes the whitespace between the tokens of a text that is JSON. */
export const compacted = (text: string): string => text.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|\s+/g, '$1');

/** One member per line. Only whitespace differs from the original text. */
export function indented(json: Json, indent = ''): string {
  if ('literal' in json) {
    return json.literal;
  }
  const lines = json.members.map(([name, value]) => `\n${indent}  ${name && `${name}: `}${indented(value, `${indent}  `)}`);
  return `${json.isArray ? '[' : '{'}${lines.join(',')}${lines.length > 0 ? `\n${indent}` : ''}${json.isArray ? ']' : '}'}`;
}
