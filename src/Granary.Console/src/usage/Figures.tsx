import type { ComponentChildren } from 'preact';
import { bytes, number, rate } from '../ui/format';
import type { Coverage, Rates, Size } from './api';

interface FiguresProps {
  label: string;
  /** The heads of the columns of text, of figures, and of a last column of buttons. */
  texts: readonly string[];
  figures: readonly string[];
  hasActions?: boolean;
  children: ComponentChildren;
}

export function Figures({ label, texts, figures, hasActions, children }: FiguresProps) {
  return (
    // oxlint-disable-next-line jsx-a11y/no-noninteractive-tabindex -- The keyboard can scroll a wide table only if its container takes the focus.
    <div class="scrolled" tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {[...texts, ...figures].map((head, index) => (
              <th key={head} scope="col" class={index < texts.length ? undefined : 'figure'}>
                {head}
              </th>
            ))}
            {hasActions && (
              <th scope="col">
                <span class="unseen">Actions</span>
              </th>
            )}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

export const Figure = ({ text, isEstimate }: { text: string; isEstimate?: boolean | undefined }) => (
  <td class="figure">
    <bdi dir="ltr">{isEstimate ? `~${text}` : text}</bdi>
  </td>
);

export const SizeCells = ({ size }: { size: Size }) => (
  <>
    <Figure text={number(size.keys ?? 0)} isEstimate={size.live_estimated} />
    <Figure text={bytes(size.live_bytes ?? 0)} isEstimate={size.live_estimated} />
  </>
);

export const RateCells = ({ rates, coverage }: { rates: Rates; coverage: Coverage }) => (
  <>
    <Figure text={rate(rates.reads_per_second ?? 0)} isEstimate={coverage.rates_estimated} />
    <Figure text={rate(rates.writes_per_second ?? 0)} isEstimate={coverage.rates_estimated} />
  </>
);
