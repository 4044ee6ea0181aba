/**
 * `startOrSignal` in a transaction of the application. The transaction only adds a row to the
 * outbox of signals, so it locks nothing. After the commit, the database hands the signal to the
 * open run. If there is none, any process that notices the row makes an ordinary `startOrSignal` of
 * it. The key of the signal lets several do that at once, and again after a crash.
 */
import type { Env } from '../../../core/base/index.ts'
import { logOncePer } from '../../../core/telemetry/index.ts'
import { encodeJson, errorLine, RawJson } from '../../../core/wire/index.ts'
import { JOB_PARTS, type NewJobSignal, type PendingStart } from '../../storage/index.ts'
import {
  isOpenJob,
  JOB_STEPS_MAX,
  type JobState,
  RUN_INSTANCE_HEADER,
  tagsIn,
} from '../../wire/index.ts'
import {
  decryptContent,
  encryptContent,
  refuseEncryptedHeader,
} from '../front/encryption/encrypted-content.ts'
import { jobOptions, type StoredJobMessage } from '../front/jobs/job-store.ts'
import type { Queue } from '../front/queue.ts'
import { withTagsHeader } from '../front/tag-options.ts'
import { type StartingSignal, startingSignal, startOrSignal } from './start-or-signal.ts'

type StartEnv = Pick<Env, 'clock' | 'log' | 'random'>
/** The payload of a row's member `run`. */
type StoredCall = readonly [input: string, signal: NewJobSignal]

/** The starts of a queue leave most connections to other work. */
const LANES = 4
const LOG_INTERVAL_MS = 60_000

/** Checks a call, and returns the arguments of `mpreg.signal_prepared`. */
export async function prepareStart(
  { random }: Pick<Env, 'random'>,
  queue: Queue,
  id: string,
  { options: asked, payload, signal }: Pick<StartingSignal, 'options' | 'payload' | 'signal'>,
): Promise<object> {
  const { encryption, jobs, name, shared } = queue
  const answer = { job_id: id, queue_id: shared?.id ?? null, row: null, error_message: null }
  if (shared === undefined) return answer
  const options = withTagsHeader(name, asked)
  refuseEncryptedHeader(name, { options })
  const repeatKey = random.ulid()
  const all = jobOptions({
    ...options,
    headers: { ...options.headers, [RUN_INSTANCE_HEADER]: repeatKey },
  })
  const refusal = await queue.refusalOf({ topic: name, payload, options: all, id, repeatKey })
  // An open run takes its signal even if the queue is full.
  if (refusal && !isOpenJob(((await jobs.stored(id))?.state ?? 'unknown') as JobState))
    return { ...answer, error_message: refusal.text, error_code: refusal.code }

  const { cipher, keys } = encryption
  const keyId = cipher.choose(options)
  cipher.remember(id, keyId)
  const plain = startingSignal(signal, payload.text)
  const { start, value } = await keys.encryptWith(keyId, id, plain, (job) => job.signal(plain))
  const call = {
    topic: name,
    payload: JSON.stringify([payload.text, signal] satisfies StoredCall),
    options,
  }
  // These are texts, because PostgreSQL refuses some escapes in the JSON that it reads.
  const row = encodeJson({
    id,
    key: JOB_PARTS.signalKey + signal.key,
    name: JSON.stringify(signal.name),
    value,
    start,
    max: JOB_STEPS_MAX,
    key_id: keyId,
    tags: JSON.stringify(tagsIn(options.headers ?? undefined)),
    run: JSON.stringify(await cipher.withKeys(() => encryptContent(cipher, keyId, id, call))),
  })
  jobs.signals.outbox?.noteUse()
  return { ...answer, row }
}

/**
 * Carries out the starts that the queue's outbox reports. Each poll reports those that are left.
 * @param onWork Gets a promise for each piece of work, which never rejects.
 */
export function followStarts(
  env: StartEnv,
  queue: Queue,
  onWork?: (work: Promise<void>) => void,
): void {
  const { outbox } = queue.jobs.signals
  if (outbox === undefined) return
  const warnings = logOncePer({ clock: env.clock, intervalMs: LOG_INTERVAL_MS })
  const lanes = Array.from({ length: LANES }, () => Promise.resolve())
  const underWay = new Set<string>()
  outbox.follow((id) => {
    if (underWay.has(id)) return
    underWay.add(id)
    const work = (lanes.shift() as Promise<void>)
      .then(() => applyStarts(env, queue, id, { isFromHook: false }))
      .catch((error: unknown) => {
        warnings.log(queue.name, (more) =>
          env.log
            .scope('queue')
            .warn(
              `a committed startOrSignal has not reached run ${id} of queue ${queue.name}, and will be retried: ${errorLine(error)}${more}`,
            ),
        )
      })
      .finally(() => underWay.delete(id))
    lanes.push(work)
    onWork?.(work)
  })
}

/**
 * Carries out the starts of one id in their order, until one must wait for a run that is ending.
 */
export async function applyStarts(
  env: StartEnv,
  queue: Queue,
  id: string,
  { isFromHook }: Pick<StartingSignal, 'isFromHook'>,
): Promise<void> {
  const { outbox } = queue.jobs.signals
  if (outbox === undefined) return
  for (let start = await outbox.next(id); start; start = await outbox.next(id)) {
    const call = { ...(await callIn(queue, id, start)), isFromHook, isCommitted: true }
    const { error_code, error_message, is_ending } = await startOrSignal(env, queue, id, call)
    if (is_ending) return
    // The id is taken if its run has been erased, and then the signal must go too.
    if (error_message !== null && error_code !== 'id_taken') throw new Error(error_message)
    await outbox.drop(id, start)
  }
}

/** @throws {EncryptionError} If this process lacks the key. */
async function callIn({ encryption }: Queue, id: string, { place, row }: PendingStart) {
  const { cipher } = encryption
  const stored = JSON.parse(JSON.parse(row).run) as StoredJobMessage
  const message = await cipher.withKeys(() => decryptContent(cipher, id, stored))
  encryption.checkReadable(id, { message })
  const [input, signal] = JSON.parse(message.payload) as StoredCall
  return {
    signal: { ...signal, outboxPlace: place },
    payload: new RawJson(input),
    options: message.options,
  }
}
