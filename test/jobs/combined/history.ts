/** What the tenants of one seed were told, and what the application's steps have done for them. */
import type { Item } from './script.ts'

export interface Request extends Item {
  readonly isConfirmed: boolean
  /** The request that has started the run to which a signal was sent. */
  readonly target?: number | undefined
  /** Whether a process with the new name of the renamed workflow had started before the request. */
  readonly followsRename: boolean
}

/** The work of a run for one request. */
export interface Task {
  readonly workflow: string
  /** The request that has started the run. */
  readonly run: number
  readonly runId: string
  readonly runTags: Readonly<Record<string, string>> | undefined
  readonly item: Item
}

export interface Effect extends Task {
  readonly followsRepair: boolean
}

export interface Violation {
  readonly rule: 1 | 2 | 3 | 4
  readonly text: string
}

export class History {
  readonly seed: number
  readonly requests: Request[] = []
  readonly effects: Effect[] = []
  readonly failures: Task[] = []
  readonly cancellations: Task[] = []
  /** The tenants that have lost their encryption key until the repair. */
  readonly unreadable = new Set<string>()
  readonly violations: Violation[] = []
  readonly lines: string[] = []
  /** Whether the queue of events is half full, and each order also starts a full workflow. */
  isCrowded = false
  readonly #nowMs: () => number

  constructor(seed: number, nowMs: () => number) {
    this.seed = seed
    this.#nowMs = nowMs
  }

  note(line: string): void {
    this.lines.push(`${Math.round(this.#nowMs())} ms: ${line}`)
  }
}

export function describeItem({ key, n, name, next, tags, trouble, user, way }: Item): string {
  const details = [
    `${tags.tenant}/${tags.agent}`,
    !name.startsWith('user.') && key && `key ${key}`,
    (name.startsWith('user.') || name === 'order.placed') && `user ${user}`,
    way !== 'step' && way,
    trouble !== 'none' && trouble,
    (name === 'chat.said' || name === 'startOrSignal') && next,
  ]
  return `#${n} ${name} (${details.filter(Boolean).join(', ')})`
}

export function describeRun({ run, runId, workflow }: Task): string {
  return `the run of '${workflow}' for #${run} (${runId})`
}
