/** Rules for output that a node cannot deliver: lost log lines and undelivered alerts. */
import {
  commands,
  duration,
  type Examination,
  type Refused,
  rule,
} from '../../../core/telemetry/index.ts'

const lostBy = (exam: Examination, what: 'alert' | 'log'): readonly Refused[] =>
  exam.refusals('output').filter(({ refusal }) => refusal.reason === what)

export const logLost = rule({
  code: 'log_lost',
  find: (exam: Examination) => lostBy(exam, 'log'),
  severity: 'warning',
  node: ({ by }) => by.node_id,
  since: ({ refusal }) => refusal.latest_at[0],
  summary: ({ by }) =>
    `The log of node ${by.node_id} is lost: its standard error accepts no lines.`,
  evidence: (lost) => [`${lost.by.node_id}: a line was lost ${howOften(lost)}`],
  remedy:
    'Free space on the disk that its standard error goes to, or restart the process that reads it. The node still has the latest lines in memory.',
  command: ({ by }) => commands.logLines(by.monitoring_url),
  many: 'nodes lose their log',
})

export const alertUndelivered = rule({
  code: 'alert_undelivered',
  find: (exam: Examination) => lostBy(exam, 'alert'),
  severity: 'warning',
  node: ({ by }) => by.node_id,
  subject: ({ by, refusal }) => `channel ${refusal.subject} of ${by.node_id}`,
  since: ({ refusal }) => refusal.latest_at[0],
  summary: ({ by, refusal }) =>
    `Alerts of node ${by.node_id} do not arrive over its channel ${refusal.subject}.`,
  evidence: (lost) => {
    const { detail } = lost.refusal
    return [`${lost.by.node_id}: failed ${howOften(lost)}${detail === '' ? '' : `: ${detail}`}`]
  },
  remedy: ({ refusal }) =>
    `Fix the cause of the error (address, credentials, permission, a full disk), or correct channel ${refusal.subject} in the setting alerting.`,
  command: ({ by }) => commands.alerts(by.monitoring_url),
})

function howOften({ by, refusal: { count, last_at } }: Refused): string {
  return `${count === 1 ? 'once' : `${count} times`}, the last ${duration(by.wall_clock - last_at)} ago`
}
