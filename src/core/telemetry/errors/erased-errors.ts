/**
 * Removes the errors of erased jobs from evidence of any shape. Spans and the examples of
 * measurements name their job in `owner`, and so do some log lines. All other evidence only quotes
 * an error, and is searched for its message. A message that other jobs have failed with too is
 * removed only from the evidence of the erased ones.
 */
import { type ErrorCount, type KeptSpan, type LogLine, workflowQueue } from '../../wire/index.ts'
import { REDACTED } from './error-forms.ts'
import { ERASED_TEXT, ErrorPhrases, messageOf, variantsOf } from './error-phrases.ts'
import { strictErrorText, WITHHELD_TEXT } from './strict-error.ts'

export interface ErasedWork {
  /** Each is the name of a queue and an id, with a space between them. */
  readonly jobs: readonly string[]
  /** An `owner` is erased if it has one of these digests of jobs, or all those of the tags. */
  readonly jobDigests: readonly string[]
  readonly tagDigests: readonly string[]
}

/** What some evidence knows about erased work, even if its records have been pruned. */
export interface ErrorSurvey {
  readonly jobs: readonly string[]
  readonly messages: readonly string[]
  /** The messages of other jobs. */
  readonly others: readonly string[]
  /** Set if the erased work has more messages than these. */
  readonly isCut?: boolean
}

export interface ErrorErasure extends ErasedWork, ErrorSurvey {}

/** A survey must fit into the answer of a node. */
const SURVEYED_MAX = 2_000
const TEXT_MAX = 300
const EXAMPLE_SUBJECT = / \((?:run|message) [^\s()]+\)$/
const NAMED_ID = /\b(?:run |message |job |id=)([^\s:,)]+)/g
const CAUSE = /(?<=[Cc]aused by: ).*/g

/** The errors of a process. It has no evidence if it takes no measurements. */
export interface EvidenceHolder {
  survey(work: ErasedWork): Promise<ErrorSurvey>
  erase(erasure: ErrorErasure): Promise<void>
}

class Owners {
  readonly #jobs: ReadonlySet<string>
  readonly #ids: ReadonlySet<string>
  readonly #jobDigests: ReadonlySet<string>
  readonly #tagDigests: readonly string[]

  constructor({ jobDigests, jobs, tagDigests }: ErasedWork) {
    this.#jobs = new Set(jobs)
    this.#ids = new Set(jobs.map((job) => job.slice(job.lastIndexOf(' ') + 1)))
    this.#jobDigests = new Set(jobDigests)
    this.#tagDigests = tagDigests
  }

  /** Returns undefined if the value does not say whose it is. */
  isErased(value: object): boolean | undefined {
    if (isJobSpan(value) && this.#jobs.has(jobOf(value))) return true
    const { owner } = value as Pick<ErrorCount, 'owner'>
    if (!Array.isArray(owner)) return undefined
    const tags = this.#tagDigests
    if (tags.length > 0 && tags.every((digest) => owner.includes(digest))) return true
    return owner.some((digest) => this.#jobDigests.has(digest))
  }

  hasWritten({ job_id, queue, run_id = job_id, workflow }: LogLine): boolean {
    return this.#jobs.has(`${workflow === undefined ? queue : workflowQueue(workflow)} ${run_id}`)
  }

  areNamedIn({ message }: LogLine): boolean {
    return message.matchAll(NAMED_ID).some(([, id]) => this.#ids.has(id as string))
  }
}

export class ErrorSurveyor {
  readonly #owners: Owners
  readonly #found = {
    jobs: new Set<string>(),
    messages: new Set<string>(),
    others: new Set<string>(),
  }

  constructor(work: ErasedWork) {
    this.#owners = new Owners(work)
  }

  get survey(): ErrorSurvey {
    const { jobs, messages, others } = this.#found
    const some = (all: Set<string>) => [...all].slice(0, SURVEYED_MAX)
    const isCut = messages.size > SURVEYED_MAX
    return { jobs: some(jobs), messages: some(messages), others: some(others), isCut }
  }

  read(value: unknown): void {
    if (typeof value !== 'object' || value === null) return
    const isErased = this.#owners.isErased(value)
    if (isErased === undefined) {
      for (const member of Object.values(value)) this.read(member)
      return
    }
    const { jobs, messages, others } = this.#found
    const texts = isJobSpan(value)
      ? [value, ...value.steps].map(({ error }) => error && REDACTED.text(error).slice(0, TEXT_MAX))
      : [(value as ErrorCount).example.replace(EXAMPLE_SUBJECT, '')]
    const found = texts.flatMap((text) => messageOf(text) ?? [])
    for (const message of found) (isErased ? messages : others).add(message)
    if (isErased && isJobSpan(value) && found.length > 0) jobs.add(jobOf(value))
  }
}

export class ErasedErrors {
  readonly #owners: Owners
  readonly #all: ErrorPhrases
  readonly #unshared: ErrorPhrases

  constructor(erasure: ErrorErasure) {
    this.#owners = new Owners(erasure)
    this.#all = new ErrorPhrases(erasure.messages)
    this.#unshared = new ErrorPhrases(erasure.messages)
    this.#unshared.spare(erasure.others.flatMap(variantsOf))
  }

  /** Call it when another job has failed, whose error may be the same. */
  spare(variants: readonly string[]): void {
    this.#unshared.spare(variants)
  }

  /** Changes arrays, maps and plain objects in place, and returns whether it has changed any. */
  eraseIn(value: unknown): boolean {
    return this.#eraseIn(value, this.#unshared)
  }

  #eraseIn(value: unknown, phrases: ErrorPhrases): boolean {
    if (typeof value !== 'object' || value === null) return false
    const isErased = this.#owners.isErased(value)
    if (isErased === false) return false
    if (isSpan(value)) return this.#eraseInSpan(value, isErased === true)
    if (isLine(value)) return this.#eraseInLine(value)
    return this.#eraseInMembers(value, phrases)
  }

  #eraseInMembers(value: object, phrases: ErrorPhrases): boolean {
    const isMap = value instanceof Map
    if (!isMap && !Array.isArray(value) && value.constructor !== Object) return false
    const members = isMap ? value : membersOf(value)
    let isChanged = false
    for (const [key, member] of isMap ? [...value] : Object.entries(value)) {
      const text = typeof member === 'string' ? phrases.erasedFrom(member) : member
      if (text !== member) members.set(key, text)
      isChanged = this.#eraseIn(member, phrases) || text !== member || isChanged
      // The counts of errors have their fingerprints as keys.
      if (!isErrorCount(member) || this.#owners.isErased(member) === false) continue
      let name = phrases.erasedFrom(key)
      if (name === key) continue
      while (members.has(name)) name += '?'
      members.delete(key)
      members.set(name, member)
      isChanged = true
    }
    return isChanged
  }

  /** A span in memory has whole errors, and only their forms can be recognised. */
  #eraseInSpan(span: KeptSpan, isErased: boolean): boolean {
    const steps = span.steps.flatMap((step) => [step, ...(step.unlisted ?? [])])
    const changed = [span, ...steps].filter((part) => {
      const form = part.error && REDACTED.text(part.error)
      if (messageOf(form) === undefined) return false
      const error = isErased ? classOf(form) : this.#unshared.erasedFrom(form)
      return error !== form && Reflect.set(part, 'error', error)
    })
    return changed.length > 0
  }

  #eraseInLine(line: LogLine): boolean {
    const isWritten = this.#owners.hasWritten(line)
    if (!isWritten && !this.#owners.areNamedIn(line))
      return this.#eraseInMembers(line, this.#unshared)
    const { error, message } = line
    // A record may lack the causes that the log has.
    Reflect.set(line, 'message', message.replace(CAUSE, ERASED_TEXT))
    if (error)
      Reflect.set(line, 'error', isWritten ? classOf(error) : error.replace(CAUSE, ERASED_TEXT))
    this.#eraseInMembers(line, this.#all)
    return line.message !== message || line.error !== error
  }
}

/** Keeps only the place, the class and the codes. */
function classOf(error: string): string {
  return error.endsWith(ERASED_TEXT)
    ? error
    : strictErrorText(error).replace(WITHHELD_TEXT, ERASED_TEXT)
}

function membersOf(value: object) {
  return {
    has: (key: string) => Object.hasOwn(value, key),
    set: (key: string, member: unknown) => Reflect.set(value, key, member),
    delete: (key: string) => Reflect.deleteProperty(value, key),
  }
}

function isSpan(value: object): value is KeptSpan {
  const { error, steps } = value as KeptSpan
  return typeof error === 'string' && Array.isArray(steps)
}

function isJobSpan(value: object): value is KeptSpan {
  return isSpan(value) && (value.subject?.kind === 'message' || value.subject?.kind === 'step')
}

function jobOf({ id, subject: { kind, name } }: KeptSpan): string {
  return `${kind === 'step' ? workflowQueue(name.slice(0, name.indexOf('/'))) : name} ${id}`
}

function isLine(value: object): value is LogLine {
  return 'scope' in value && 'level' in value && typeof (value as LogLine).message === 'string'
}

function isErrorCount(value: unknown): value is ErrorCount {
  return typeof (value as ErrorCount | undefined)?.example === 'string'
}
