/** The operation with which an application erases data. */
import type { Env } from '../../../core/base/index.ts'
import { type Call, knownIdentity } from '../../../core/rpc/calls.ts'
import { InvalidOptionError, RpcError } from '../../../core/wire/index.ts'
import type { Erased, QueueInput } from '../../wire/index.ts'
import { CLEANUP_MS, type ErasureRequest } from '../erasure/erasure-order.ts'
import type { Erasures } from '../erasure/erasures.ts'
import { checkTagFilter } from '../front/tag-options.ts'
import type { QueueAccess } from '../registry/queue-access.ts'
import { type Operation, operation } from './operation.ts'
import { referenceIn } from './repair-operations.ts'

type Input = QueueInput<'queue_erase'>

/** A call is answered after this time, and the caller then asks again. */
const WAIT_MS = 5_000
const NAME = /^[^\p{Cc}]{1,200}$/u
/** Only a caller that has gone away leaves an outcome behind. */
const OUTCOMES_MAX = 1_000

export function erasureOperation(access: QueueAccess, erasures: Erasures, env: Env): Operation {
  const outcomes = new Map<string, Promise<Erased>>()

  async function begin(id: string, input: Input, call: Call): Promise<Erased> {
    const { by, dry_run: isDryRun } = input
    const cleanupMs = input.cleanup_ms ?? CLEANUP_MS.default
    if (!(cleanupMs >= 0 && cleanupMs <= CLEANUP_MS.max))
      throw new InvalidOptionError(`erase: cleanupMs must be from 0 to ${CLEANUP_MS.max}`)
    if (by !== null && !NAME.test(by))
      throw new InvalidOptionError('erase: by must be one line of at most 200 characters')
    const target = targetOf(input)
    await checkReach(access, target, call)
    const { caller } = call
    const name =
      caller.connectionId === ''
        ? await erasures.host.ownName()
        : (knownIdentity(caller) ?? caller.remote)
    const actor = by === null ? name : `${name} (${by})`
    return erasures.erase(id, { target, cleanupMs, isDryRun, actor, address: caller.remote })
  }

  return operation('queue_erase', async (input, call) => {
    // If the call comes to another process than the earlier ones, that begins the erasure again.
    const known = outcomes.get(input.erasure_id ?? '')
    const id = known === undefined ? env.random.ulid() : (input.erasure_id as string)
    const outcome = known ?? begin(id, input, call)
    outcomes.delete(id)
    const late = Promise.withResolvers<null>()
    const cancel = env.timers.after(Math.min(WAIT_MS, call.remainingMs() / 2), () =>
      late.resolve(null),
    )
    const erased = await Promise.race([outcome, late.promise]).finally(cancel)
    if (erased === null) outcomes.set(id, outcome)
    if (outcomes.size > OUTCOMES_MAX) outcomes.delete(outcomes.keys().next().value as string)
    return { erasure_id: id, erased }
  })
}

function targetOf({ job, tags }: Input): ErasureRequest['target'] {
  if ((job === null) === (tags === null))
    throw new InvalidOptionError('erase needs either tags or a job')
  return job === null ? { tags: checkTagFilter('erase', tags) } : referenceIn('erase', job)
}

/** An erasure may reach any queue, so the caller must have access to all of them. */
async function checkReach(
  access: QueueAccess,
  target: ErasureRequest['target'],
  call: Call,
): Promise<void> {
  const { caller } = call
  const names = (await access.allQueues(call)).map(({ name }) => name)
  if (
    caller.viewerCluster !== access.clusterId ||
    caller.user !== undefined ||
    !names.every((name) => access.shows(name, call))
  ) {
    const message = `only a service of cluster ${access.clusterId} that may see all of its queues can erase data`
    throw new RpcError({ code: 403, message })
  }
  // A mistyped name must not pass for an erasure that has found nothing.
  if (!('tags' in target) && !names.includes(target.queue_name))
    throw access.missing(target.queue_name, access.clusterId, call)
}
