/**
 * Recognises that several kinds of work have stopped because one application no longer asks for
 * them. That is one problem. Each subject may have another judge, so this runs where all findings
 * meet.
 */
import { USER_IDENTITY } from '../../../core/base/index.ts'
import { commands, type Finding, faults } from '../../../core/telemetry/index.ts'
import { listed } from '../detectors/amounts.ts'

/** Stands for the senders of the requests for routes, who give no name. */
export const HTTP_CLIENTS = '(http)'

const SENDERS: Readonly<Record<string, string>> = {
  [USER_IDENTITY]: 'users',
  [HTTP_CLIENTS]: 'HTTP clients',
}
const SUBJECTS_MIN = 2
/** The onsets must lie within this time of the latest one. */
const TOGETHER_SECONDS = 30

/** @param findings Those that no other finding explains. */
export function quietPrograms(findings: readonly Finding[]): Finding[] {
  const stops = findings.filter(({ minor }) => !minor)
  return [...Map.groupBy(stops, senderOf)].flatMap(([program, all]): Finding | [] => {
    const latest = Math.max(...all.map(({ since = 0 }) => since))
    const together = all.filter(({ since = 0 }) => latest - since <= TOGETHER_SECONDS)
    const names = [...new Set(together.map(({ subject }) => subject))].sort()
    const [first] = together
    if (program === undefined || first === undefined || names.length < SUBJECTS_MIN) return []
    const sender = Object.hasOwn(SENDERS, program) ? SENDERS[program] : program
    const check =
      sender === program
        ? `${program} is running, is connected, and gets requests of its own`
        : `${sender} can reach the application: its name, its certificate and its load balancer`
    const change = together.every((one) => one.afterChange) ? ` ${first.afterChange}` : ''
    return {
      code: 'work_stopped',
      severity: 'info',
      minor: true,
      node: first.node,
      nodes: [],
      subject: program,
      place: 'program',
      since: Math.min(...together.map(({ since = latest }) => since)),
      summary: `The traffic from ${sender} has stopped, for all of ${listed(names)} at the same time.${change}`,
      subjects: [],
      evidence: [],
      remedy: `Check that ${check}. If the traffic was meant to end, acknowledge the problem.`,
      command: commands.workList,
      ...(first.work && { work: first.work }),
      causes: [faults.quiet(program)],
    }
  })
}

function senderOf({ parts = [] }: Finding): string | undefined {
  return parts.find(({ of, share }) => of === 'programs' && share >= 0.5)?.effect.subject
}
