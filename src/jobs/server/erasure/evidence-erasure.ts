/**
 * Removes the errors of erased work from the evidence of a cluster. The errors are stored before
 * their records are deleted, and stay until all evidence is rid of them, so that a later attempt
 * can reach a node that was down.
 */
import {
  eraseStored,
  type KeyValueStore,
  type Promised,
  surveyStored,
} from '../../../core/storage/index.ts'
import {
  ErasedErrors,
  type ErasedWork,
  type ErrorErasure,
  type ErrorSurvey,
  ErrorSurveyor,
} from '../../../core/telemetry/index.ts'
import { type JobReference, referenceText, type Tags, tagsText } from '../../wire/index.ts'
import { jobText, ownerDigest, tagDigests } from '../front/counts/failure-owner.ts'

const NOTED = 'queue.erased_errors'
const NOTES_AT_ONCE = 100
/** The texts that are sent to a node at once must fit into a frame. */
const MESSAGES_AT_ONCE = 1_000

export interface ErasedFailure extends JobReference {
  readonly errors: readonly string[]
}

/** What a process knows of the evidence that it is to erase. */
export interface EvidenceRequest extends ErasedWork {
  readonly messages: readonly string[]
}

type Target = { readonly tags: Tags } | JobReference

/** The part of `ErasureHost` that this file uses. */
interface Host {
  keys(): Promised<KeyValueStore>
  rewriteFiles(): Promise<void>
  eraseEvidence(request: EvidenceRequest): Promise<boolean>
}

type Note = Pick<EvidenceRequest, 'jobs' | 'messages'>

export class EvidenceErasure {
  readonly #host: Host
  readonly #target: Target
  /** The notes of all orders with this target begin with it. */
  readonly #prefix: string

  constructor(host: Host, target: Target) {
    const text = 'tags' in target ? tagsText(target.tags).split(',').sort() : referenceText(target)
    this.#host = host
    this.#target = target
    this.#prefix = `${ownerDigest(String(text))} `
  }

  async note(jobs: readonly ErasedFailure[]): Promise<void> {
    const failed = jobs.filter(({ errors }) => errors.length > 0)
    if (failed.length === 0) return
    const text = JSON.stringify({
      jobs: failed.map(({ job_id, queue_name }) => jobText(queue_name, job_id)),
      messages: [...new Set(failed.flatMap(({ errors }) => errors))],
    } satisfies Note)
    await this.#host.keys().put(NOTED, this.#prefix + ownerDigest(text), text, null)
  }

  /**
   * Rejects with the reason if some evidence is left.
   * @param options.onlyIfNoted Spares the search of all evidence if no errors are noted.
   */
  async run({ onlyIfNoted }: { readonly onlyIfNoted: boolean }): Promise<void> {
    const [host, target] = [this.#host, this.#target]
    const notes = await this.#notes()
    if (onlyIfNoted && notes.size === 0) return
    const own = 'tags' in target ? [] : [jobText(target.queue_name, target.job_id)]
    const jobs = [...new Set([...own, ...[...notes.values()].flatMap((one) => one.jobs)])]
    const hasErased = await host.eraseEvidence({
      jobs,
      jobDigests: jobs.map(ownerDigest),
      tagDigests: 'tags' in target ? tagDigests(target.tags) : [],
      messages: [...notes.values()].flatMap(({ messages }) => messages),
    })
    if (!hasErased && notes.size === 0) return
    // An empty note makes the next attempt rewrite the files, if this one cannot.
    const keys = [...new Set([`${this.#prefix}files`, ...notes.keys()])]
    const empty = JSON.stringify({ jobs: [], messages: [] } satisfies Note)
    for (const key of keys) await host.keys().put(NOTED, key, empty, null)
    await host.rewriteFiles()
    for (const key of keys) await host.keys().remove(NOTED, key)
  }

  async #notes(): Promise<Map<string, Note>> {
    const notes = new Map<string, Note>()
    for (let after: string | undefined = this.#prefix; after !== undefined;) {
      const page = await this.#host.keys().page(NOTED, after, NOTES_AT_ONCE, 0)
      const own = page.filter(({ key }) => key.startsWith(this.#prefix))
      for (const { key, value } of own) notes.set(key, JSON.parse(value))
      after = own[NOTES_AT_ONCE - 1]?.key
    }
    return notes
  }
}

/** The places in which a process can reach evidence. */
export interface EvidencePlaces {
  /** The stored evidence, except that which a node erases together with its memory. */
  readonly pairs: Parameters<typeof eraseStored>[0] | undefined
  /** For a node that does not answer, it has the reason in place of a survey. */
  surveyNodes(work: ErasedWork): Promise<readonly (ErrorSurvey | string)[]>
  /** Resolves with the reasons why nodes still have the errors. */
  eraseAtNodes(erasure: ErrorErasure): Promise<readonly string[]>
}

/**
 * Resolves with whether there was anything to erase. The nodes come before the stored evidence,
 * because they would write their errors again.
 */
export async function eraseEvidence(
  request: EvidenceRequest,
  { eraseAtNodes, pairs, surveyNodes }: EvidencePlaces,
): Promise<boolean> {
  const { messages: _, ...work } = request
  const stored = new ErrorSurveyor(work)
  if (pairs !== undefined) await surveyStored(pairs, stored)
  const answers = [{ ...request, others: [] }, stored.survey, ...(await surveyNodes(work))]
  const surveys: ErrorSurvey[] = answers.filter((one) => typeof one !== 'string')
  const all = (name: 'jobs' | 'messages' | 'others') => [
    ...new Set(surveys.flatMap((survey) => survey[name])),
  ]
  const [jobs, messages, others] = [all('jobs'), all('messages'), all('others')]
  const problems = new Set(answers.filter((one) => typeof one === 'string'))
  if (surveys.some(({ isCut }) => isCut))
    problems.add('its evidence has more errors than one attempt can erase')
  for (let at = 0; at < messages.length; at += MESSAGES_AT_ONCE) {
    const erasure = { ...work, jobs, others, messages: messages.slice(at, at + MESSAGES_AT_ONCE) }
    for (const problem of await eraseAtNodes(erasure)) problems.add(problem)
    if (pairs !== undefined) await eraseStored(pairs, new ErasedErrors(erasure))
  }
  if (problems.size > 0) throw new Error([...problems].join('; '))
  return messages.length > 0
}
