/** The method `erase` of nodes and of server-side clients. Browsers do not load this file. */
import { optionRules as is } from '../../core/base/index.ts'
import { checkByRules } from '../../core/client/check-options.ts'
import {
  InvalidOptionError,
  thrownClassOf,
  userJobId,
  workflowQueue,
} from '../../core/wire/browser.ts'
import { type Erased, ErasureIncompleteError, type Tags } from '../wire/browser.ts'
import { tags as tagsRule } from './check-job-options.ts'
import type { JobOwner } from './job-api.ts'

/** Everything that has all of some tags, or one run, or one job. */
export type EraseTarget =
  | { readonly tags: Tags }
  | ({ readonly workflow: string; readonly id: string } & JobOwner)
  | ({ readonly queue: string; readonly id: string } & JobOwner)

export interface EraseOptions {
  /** How long cancelled runs may clean up before they are deleted anyway. Default 10,000. */
  readonly cleanupMs?: number | undefined
  /** Changes nothing, and returns what would be erased. */
  readonly dryRun?: boolean | undefined
  /** Who has asked for the erasure. The audit log shows it beside the identity of the caller. */
  readonly by?: string | undefined
}

export interface Erasing {
  /**
   * Cancels what matches, waits for cleanups, and deletes it with all its descendants. It rejects
   * with an `ErasureIncompleteError` if some data may be left. The call can be repeated.
   */
  erase(target: EraseTarget, options?: EraseOptions): Promise<Erased>
}

interface Caller {
  callWith(options: { kwargs: Record<string, unknown> }, fun: string): Promise<unknown>
}

const TARGET = { tags: tagsRule, workflow: is.text, queue: is.text, id: is.text, user: is.text }
const OPTIONS = { cleanupMs: is.milliseconds, dryRun: is.flag, by: is.text }

export async function erase(
  client: Caller,
  target: EraseTarget,
  options: EraseOptions = {},
): Promise<Erased> {
  checkByRules('erase', options, OPTIONS)
  const { by = null, cleanupMs = null, dryRun = false } = options
  const request = { ...argumentsOf(target), cleanup_ms: cleanupMs, dry_run: dryRun, by }
  try {
    for (let id: string | null = null; ;) {
      const answer = (await client.callWith(
        { kwargs: { ...request, erasure_id: id } },
        'queue_erase',
      )) as { erasure_id: string; erased: Erased | null }
      if (answer.erased) return answer.erased
      id = answer.erasure_id
    }
  } catch (cause) {
    if (thrownClassOf(cause) !== 'ErasureIncompleteError') throw cause
    throw new ErasureIncompleteError(
      (cause as Error).message.replace(
        /^(?:RPC execution failed: )?(?:ErasureIncompleteError: )?/,
        '',
      ),
      { cause },
    )
  }
}

/** A mix of the forms is refused, because ignoring one member would erase more than was meant. */
function argumentsOf(target: EraseTarget): object {
  const misplaced = Object.keys(OPTIONS).find((name) => Object.hasOwn(target ?? {}, name))
  if (misplaced !== undefined)
    throw new InvalidOptionError(
      `'${misplaced}' belongs in the second argument: write erase(target, { ${misplaced} })`,
    )
  checkByRules('erase', target ?? {}, TARGET)
  const { user, ...given } = { ...target } as {
    tags: Tags
    workflow?: string
    queue?: string
    id: string
  } & JobOwner
  const { id, tags, workflow } = given
  const form = Object.keys(given).sort().join()
  if (form === 'tags' && user === undefined && Object.keys(tags ?? {}).length > 0)
    return { tags: { ...tags } }
  const queue = workflow === undefined ? given.queue : workflowQueue(workflow)
  if ((form === 'id,queue' || form === 'id,workflow') && id && queue)
    return { job: { queue_name: queue, job_id: user === undefined ? id : userJobId(user, id) } }
  throw new InvalidOptionError(
    "erase takes exactly one of { workflow, id }, { queue, id }, and { tags } with at least one tag, as in { tags: { customer: 'c-17' } }",
  )
}
