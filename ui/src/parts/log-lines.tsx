/** The table of log lines, of one node or of several. */
import type { LogLine } from '../../../src/core/wire/monitoring/monitoring-tools.ts'
import { timeText } from '../data/time-text.ts'
import { named, visible } from '../words.ts'
import { Lines } from './job-parts.tsx'
import { Name } from './links.tsx'
import { Heads } from './listing.tsx'

interface LogLinesProps {
  readonly lines: readonly (LogLine & { readonly node?: string; readonly key?: number })[]
  /** The lines of this trace do not link to it. */
  readonly traceId?: string | null
}

export const LEVELS = [
  'DEBUG',
  'INFO',
  'WARNING',
  'ERROR',
] as const satisfies readonly LogLine['level'][]
const MARKS: Readonly<Partial<Record<LogLine['level'], string>>> = {
  WARNING: 'warn',
  ERROR: 'crit',
  CRITICAL: 'crit',
}
const TRACE_ID_DIGITS = 8

export function LogLines({ lines, traceId }: LogLinesProps) {
  if (lines.length === 0) return <p class="quiet">There are no such lines.</p>
  const hasNodes = lines[0]?.node !== undefined
  return (
    <table class="log">
      <Heads>
        {[
          ['Time', 'w-time'],
          ...(hasNodes ? [['Node', 'w-short p2'] as const] : []),
          ['Level', 'w-number p2'],
          ['Scope', 'w-name p2'],
          ['Message'],
        ]}
      </Heads>
      <tbody>
        {lines.map(
          ({ error, key, level, message, node, scope, timestamp, trace_id: trace }, at) => (
            <tr key={key ?? `${timestamp} ${lines.length - at}`}>
              <td>
                {preciseTime(timestamp)}
                <div class="below">
                  <span class={MARKS[level]}>{level}</span>
                </div>
              </td>
              {hasNodes && (
                <td class="p2">
                  <bdi>{named(node ?? '')}</bdi>
                </td>
              )}
              <td class={`p2 ${MARKS[level] ?? ''}`}>{level}</td>
              <td class="p2">{visible(scope)}</td>
              <td class="wrap">
                <bdi>{visible(message)}</bdi>
                {trace !== undefined && trace !== traceId && (
                  <span class="faint trace-link">
                    {' trace '}
                    <Name kind="call" id={trace}>
                      {trace.slice(0, TRACE_ID_DIGITS)}
                    </Name>
                  </span>
                )}
                {error !== undefined && (
                  <details>
                    <summary>Stack</summary>
                    <Lines text={error} />
                  </details>
                )}
                <div class="below">{visible(node === undefined ? scope : `${node}, ${scope}`)}</div>
              </td>
            </tr>
          ),
        )}
      </tbody>
    </table>
  )
}

function preciseTime(at: number): string {
  return `${timeText(at)}.${String(new Date(at * 1000).getMilliseconds()).padStart(3, '0')}`
}
