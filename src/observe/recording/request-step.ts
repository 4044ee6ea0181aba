/** Records a request to a dependency as a step in the trace of the work that makes it. */
import {
  type ConnectionPhases,
  type NestedStep,
  NestedWork,
  STEPS_MAX,
  UNLISTED_MAX,
  type UnlistedRequests,
  type WorkScope,
} from '../../core/base/index.ts'

interface StepEnd {
  /** It is set if the server has become known only now. */
  readonly name: string | undefined
  readonly error: string | undefined
  readonly answer: string | undefined
  /** How long ago the request ended. */
  readonly agoMs: number
}

type StepKind = Pick<NestedStep, 'answer' | 'error' | 'name' | 'summary'>

const OTHERS: StepKind = { name: '(other requests)', error: '' }

export class RequestStep {
  readonly #scope: WorkScope
  readonly #nested: NestedWork
  readonly #step: NestedStep
  readonly #isListed: boolean
  readonly #outer: RequestStep | undefined
  /** It is set when a request ends that the list had no room for. */
  #group: UnlistedRequests | undefined
  #beforeEnd: ((isFailed: boolean) => void) | undefined

  /** @param agoMs How long ago the request began. Another step must have been open since then. */
  constructor(scope: WorkScope, name: string, summary: string | undefined, agoMs: number) {
    scope.nested ??= new NestedWork()
    this.#scope = scope
    this.#nested = scope.nested
    this.#isListed = scope.nested.steps.length < STEPS_MAX
    this.#step = scope.nested.begin(name, '', scope.now() - scope.startedMs - agoMs)
    if (summary !== undefined) this.#step.summary = summary
    this.#outer = scope.outer && new RequestStep(scope.outer, name, summary, agoMs)
  }

  /** It is zero until the request has ended. */
  get ms(): number {
    return this.#step.ms ?? 0
  }

  get hasEnded(): boolean {
    return this.#step.ms !== null
  }

  /** A step has only one such listener. */
  beforeEnd(listener: (isFailed: boolean) => void): void {
    this.#beforeEnd = listener
  }

  /** Sets the id by which the span of the service that answers the request names this step. */
  setId(id: string): void {
    this.#step.id = id
    this.#outer?.setId(id)
  }

  setStatement(statement: string): void {
    this.#step.statement = statement
    this.#outer?.setStatement(statement)
  }

  /** The line may become known only after the end. */
  setLine(line: string | undefined): void {
    if (line === undefined) return
    this.#step.line = line
    this.#describeGroup()
    this.#outer?.setLine(line)
  }

  /** @param phases They go on changing while the connection is being opened. */
  setConnection(phases: ConnectionPhases | undefined): void {
    if (phases === undefined) delete this.#step.connection
    else this.#step.connection = phases
    this.#outer?.setConnection(phases)
  }

  end(end: StepEnd): void {
    const step = this.#step
    this.#beforeEnd?.(end.error !== undefined)
    if (step.connection !== undefined) step.connection = { ...step.connection }
    step.name = end.name ?? step.name
    step.error = end.error ?? ''
    const offsetMs = this.#scope.now() - this.#scope.startedMs - end.agoMs
    this.#nested.end(step, Math.max(step.offset_ms, offsetMs))
    this.#outer?.end(end)
    if (step.summary === undefined) return
    if (end.answer !== undefined && step.error === '') step.answer = end.answer
    if (this.#isListed) return
    this.#group = countUnlisted(this.#nested.steps[STEPS_MAX - 1] as NestedStep, step, step)
    this.#describeGroup()
  }

  #describeGroup(): void {
    const group = this.#group
    if (group === undefined || group.name === OTHERS.name) return
    const { line, statement } = this.#step
    const isLongest = this.ms >= group.longest_ms
    if (line !== undefined && (isLongest || group.line === undefined)) group.line = line
    if (statement !== undefined && isLongest) group.statement = statement
  }
}

/** Without this, a loop of queries would show a wrong count, and hide a slow query after it. */
function countUnlisted(last: NestedStep, step: NestedStep, kind: StepKind): UnlistedRequests {
  last.unlisted ??= []
  const { answer = '', error, name, summary = '' } = kind
  const { offset_ms } = step
  const ms = step.ms ?? 0
  for (const group of last.unlisted) {
    if (group.summary !== summary || group.name !== name) continue
    if (group.answer !== answer || group.error !== error) continue
    group.count++
    group.total_ms += ms
    group.longest_ms = Math.max(group.longest_ms, ms)
    group.offset_ms = Math.min(group.offset_ms, offset_ms)
    group.end_ms = Math.max(group.end_ms, offset_ms + ms)
    return group
  }
  if (last.unlisted.length >= UNLISTED_MAX - 1 && kind !== OTHERS)
    return countUnlisted(last, step, OTHERS)
  const times = { offset_ms, end_ms: offset_ms + ms, total_ms: ms, longest_ms: ms }
  const group = { name, summary, answer, error, count: 1, ...times }
  last.unlisted.push(group)
  return group
}
