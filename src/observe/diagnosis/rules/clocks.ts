/** Rule for skewed clocks, which affect key validity, TTLs and traces. */

import type { ClockOffset, Severity } from '../../../core/telemetry/index.ts'
import {
  CLOCK_OFFSET_CRITICAL_SECONDS,
  CLOCK_OFFSET_SECONDS,
  commands,
  duration,
  type Examination,
  faults,
  rule,
} from '../../../core/telemetry/index.ts'

interface SkewedClock extends ClockOffset {
  readonly others: readonly string[]
}

export const skewedClocks = rule({
  code: 'clock_skewed',
  find: ({ clocks }: Examination): readonly SkewedClock[] =>
    clocks
      .filter(({ seconds }) => Math.abs(seconds) > CLOCK_OFFSET_SECONDS)
      .map((clock) => ({
        ...clock,
        others: clocks.map(({ node_id }) => node_id).filter((id) => id !== clock.node_id),
      })),
  severity: ({ seconds }): Severity =>
    Math.abs(seconds) > CLOCK_OFFSET_CRITICAL_SECONDS ? 'critical' : 'warning',
  node: ({ node_id }) => node_id,
  summary: ({ compared, node_id, seconds }) => {
    const offset = `The clock of node ${node_id} is ${duration(Math.abs(seconds))} ${seconds > 0 ? 'ahead of' : 'behind'}`
    return compared > 1
      ? `${offset} that of the others.`
      : `${offset} the only other one: one of the two is wrong.`
  },
  evidence: ({ evidence }) => evidence,
  remedy: ({ node_id }) =>
    `Correct the clock on the machine of ${node_id}: timedatectl set-ntp true turns on time synchronisation, unless another program does that (chrony, ntpd). A container has the clock of its host.`,
  command: commands.clock,
  machine: ({ node_id }) => node_id,
  many: 'nodes have a clock that is off',
  // With only one other clock to compare against, the wrong one of the two may be blamed.
  causes: ({ compared, node_id }) => (compared > 1 ? [faults.clockWrong(node_id)] : []),
  effects: ({ compared, others }) => (compared > 1 ? [] : others.map(faults.clockWrong)),
})
