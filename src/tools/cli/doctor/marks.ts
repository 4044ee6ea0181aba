/**
 * The acknowledgement and the silence that operators have put on a problem. They are worded as on
 * the dashboard.
 */
import type { ListedFinding } from '../../../core/telemetry/index.ts'
import { localTime } from '../output/table.ts'

export type Marks = Pick<ListedFinding, 'acknowledged' | 'silenced'>

/** Returns one line for the acknowledgement and one for the silence, where present. */
export function markLines({ acknowledged, silenced }: Marks): string[] {
  return [
    ...(acknowledged
      ? [`acknowledged by ${attribution(acknowledged.by, acknowledged.until, acknowledged.note)}`]
      : []),
    ...(silenced
      ? [`silenced by ${attribution(silenced.by, silenced.until, silenced.reason)}`]
      : []),
  ]
}

function attribution(by: string, until: number | undefined, why = ''): string {
  const end = until === undefined ? '' : ` until ${localTime(until)}`
  return `${by}${end}${why === '' ? '' : `: ${why}`}`
}
