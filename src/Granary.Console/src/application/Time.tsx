import { duration } from '../ui/format';
import { useSeconds } from '../ui/load';

/** A time as its distance from now, by the browser's clock. */
export function Time({ at }: { at: number }) {
  useSeconds();
  const date = new Date(at);
  if (Number.isNaN(date.getTime())) {
    return <>–</>;
  }
  const seconds = (at - Date.now()) / 1000;
  return (
    <time class="time-left" dateTime={date.toISOString()} title={date.toLocaleString()}>
      {seconds > 0 ? `in ${longDuration(seconds)}` : `${longDuration(-seconds)} ago`}
    </time>
  );
}

export const longDuration = (seconds: number): string =>
  seconds < 2 * 86_400 ? duration(seconds) : `${Math.floor(seconds / 86_400)} d ${Math.floor((seconds % 86_400) / 3600)} h`;
