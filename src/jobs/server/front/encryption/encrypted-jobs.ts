/**
 * Wraps the jobs of an engine, so that the engine gets only ciphertexts, and the rest of the node
 * gets only values. Each method needs a case here, unless readable.ts lists it.
 */

import { isThenable } from '../../../../core/base/index.ts'
import { ciphertextIn, RawJson } from '../../../../core/wire/index.ts'
import {
  JOB_PARTS,
  lastPages,
  type NewJobSignal,
  needsNoInput,
  numberedPart,
} from '../../../storage/index.ts'
import {
  ENCRYPTED_JSON,
  type JobReport,
  type JobState,
  storedToken,
  tokenWithKey,
} from '../../../wire/index.ts'
import { andThen } from '../and-then.ts'
import { relayTargetOf } from '../jobs/descendant-parts.ts'
import type { SignalOrigin } from '../jobs/job-life-cycle.ts'
import type {
  BlockedJob,
  JobCompletion,
  JobStore,
  JobWatcher,
  StoredJob,
} from '../jobs/job-store.ts'
import type { Signalled, SignalStore } from '../jobs/signal-store.ts'
import type { StepStore } from '../jobs/step-store.ts'
import type { QueueState } from '../queue-state.ts'
import {
  asNewWork,
  decryptContent,
  encryptContent,
  isEncrypted,
  keyIdOf,
} from './encrypted-content.ts'
import { ciphertextInJson, decryptPart, JobEncrypter, needsNoKey } from './encrypted-parts.ts'
import { type JobKeys, withStoredToken } from './job-keys.ts'
import { decryptInTime, decryptList } from './late-keys.ts'
import { OrderedLines } from './ordered-lines.ts'
import { overriding, type Wrappers } from './overriding.ts'
import { PlainRecords } from './plain-records.ts'
import type { QueueCipher } from './queue-cipher.ts'
import { isReadablePart, type Unwrapped } from './readable.ts'
import { rekeyRun } from './rekey-run.ts'

type Read = 'blockedJob' | 'parts' | 'recentlyEnded' | 'reports' | 'scan' | 'stored' | 'watch'
type Reads = Pick<Wrappers<JobStore, never>, Read>
type Writes = Wrappers<JobStore, Unwrapped['jobs'] | Read | 'signals' | 'steps'>

export function encryptedJobs(jobs: JobStore, state: QueueState, keys: JobKeys): JobStore {
  const { cipher } = state
  return overriding<JobStore, Unwrapped['jobs']>(jobs, {
    ...reads(jobs, cipher, keys),
    ...writes(jobs, cipher, keys),
    steps: encryptedSteps(jobs, state, keys),
    signals: encryptedSignals(jobs, cipher, keys),
  })
}

function reads(jobs: JobStore, cipher: QueueCipher, keys: JobKeys): Reads {
  const plain = new PlainRecords(cipher, jobs)
  const decryptAll = (reports: JobReport[]) =>
    cipher.withKeys(() => reports.map((report) => decryptReport(cipher, report)))
  return {
    async reports(ids, onLate) {
      const stored = await plain.checkReports(await jobs.reports(ids))
      if (onLate === undefined || !cipher.readsPastLateKeys) return decryptAll(stored)
      return reportsInTime(cipher, keys, stored, onLate)
    },
    recentlyEnded(ids) {
      const ended = jobs.recentlyEnded?.(ids)
      const reports = ended && decryptAll(ended)
      return isThenable(reports) ? undefined : (reports as JobReport[] | undefined)
    },
    watch: (ids, listener) =>
      jobs.watch(ids, (report) => {
        void andThen(decryptAll(report ? [report] : []), ([decrypted]) => listener(decrypted))
      }),
    async blockedJob(id) {
      const job = await jobs.blockedJob(id)
      return job && cipher.withKeys(() => decryptContent(cipher, id, job, { keepsKey: true }))
    },
    async scan(scan, options) {
      const found = await jobs.scan(scan)
      return decryptList(cipher, found, (job) => decryptError(cipher, job.id, job), options)
    },
    async stored(id) {
      const job = await jobs.stored(id)
      return job && cipher.withKeys(() => decryptJob(cipher, job))
    },
    async parts(id, ...range) {
      const stored = await jobs.parts(id, ...range)
      const parts = await plain.checkParts(id, stored)
      const page = await cipher.withKeys(() =>
        parts.map(({ name, value }) => ({ name, value: decryptPart(cipher, id, name, value) })),
      )
      if (lastPages.has(stored)) lastPages.add(page)
      return page
    },
  }
}

async function reportsInTime(
  cipher: QueueCipher,
  keys: JobKeys,
  stored: readonly JobReport[],
  onLate: JobWatcher,
): Promise<JobReport[]> {
  // A poll goes on to read the details of a failure, which need a key even if its text does not.
  const keyIds = new Map<string, string | undefined>()
  for (const { error, job_id: id, state } of stored)
    if (state === 'failed' && ciphertextIn(error ?? '') === undefined)
      keyIds.set(id, await keys.lookUp(id))
  function decrypt(report: JobReport): JobReport {
    const keyId = keyIds.get(report.job_id)
    if (keyId !== undefined) cipher.need(keyId)
    return decryptReport(cipher, report)
  }
  const reports = await decryptInTime(cipher, stored, decrypt)
  for (const late of stored.filter((_, at) => reports[at] === undefined))
    void andThen(
      cipher.withKeys(() => decrypt(late)),
      onLate,
    )
  return reports.filter((report) => report !== undefined)
}

function writes(jobs: JobStore, cipher: QueueCipher, keys: JobKeys): Writes {
  const completion = (given: JobCompletion) =>
    keys.encryptOrGiveBack(given, given, (job) => ({
      ...withStoredToken(given),
      result: job.json('result', given.result),
    }))
  const completeAll = jobs.completeAll?.bind(jobs)
  return {
    async complete(id, consumer, attempt, result, token) {
      const one = await completion({ id, consumer, attempt, result, token })
      return one !== undefined && jobs.complete(id, consumer, attempt, one.result, one.token)
    },
    completeAll:
      completeAll &&
      (async (given) => {
        // Each result waits only for its own key. The engine still gathers those that are ready.
        if (cipher.readsPastLateKeys)
          return Promise.all(
            given.map(async (plain) => {
              const one = await completion(plain)
              return one !== undefined && (await completeAll([one]))[0] === true
            }),
          )
        const all = await Promise.all(given.map(completion))
        const outcomes = (await completeAll(all.filter((one) => one !== undefined))).values()
        return all.map((one) => one !== undefined && outcomes.next().value === true)
      }),
    async cancel(id, reason, claim) {
      const stored = await keys.encrypt(claim ?? { id }, reason, (job) => job.error(reason))
      return jobs.cancel(id, stored, withStoredToken(claim))
    },
    failBlocked: async (id, error, cause) =>
      jobs.failBlocked(id, await keys.encrypt({ id }, error, (job) => job.error(error)), cause),
    async block(id, given, history) {
      const [job, parts = []] = await encryptNew(
        cipher,
        keys,
        id,
        asNewWork(cipher, given),
        (encrypter) => history?.parts.map((part) => encrypter?.part(part) ?? part),
      )
      return jobs.block(id, job, history && { ...history, parts })
    },
    async rewind(id, seen, history, given) {
      const encrypt = (job: JobEncrypter) => history.parts.map((part) => job.part(part))
      // An open run keeps its message, and therefore its key.
      const keyId =
        seen.endedMs === undefined ? await keys.lookUp(id) : cipher.choose(given.options)
      const next = await asSuccessor(jobs, cipher, id, given)
      const job = await cipher.withKeys(() => encryptContent(cipher, keyId, id, next))
      const parts = await keys.encryptWith(keyId, id, history.parts, encrypt)
      return jobs.rewind(id, seen, { ...history, parts }, job)
    },
    async reopen(ended, job) {
      const keyId = isEncrypted(job) ? undefined : keyIdOf(job)
      const stored = await cipher.withKeys(() => encryptContent(cipher, keyId, ended.id, job))
      return jobs.reopen(ended, stored)
    },
    async addParts(parts, claim) {
      // A reader adds the last mark of an output, when the job may no longer name its key.
      const isPlain = (part: (typeof parts)[number]) =>
        isReadablePart(part.name) ||
        (claim === undefined && part.name.startsWith(JOB_PARTS.outputMark))
      if (parts.every(isPlain)) return jobs.addParts(parts, withStoredToken(claim))
      const groups = [...Map.groupBy(parts, ({ id }) => id)].map(async ([id, own]) => {
        const encrypt = (job: JobEncrypter) => own.map((part) => job.part(part))
        if (claim === undefined) return keys.encrypt({ id }, own, encrypt)
        return (await keys.encryptOrGiveBack(claim, own, encrypt)) ?? []
      })
      return jobs.addParts((await Promise.all(groups)).flat(), withStoredToken(claim))
    },
  }
}

function encryptedSteps(jobs: JobStore, state: QueueState, keys: JobKeys): StepStore {
  const { cipher } = state
  const plain = new PlainRecords(cipher, jobs)
  const { steps } = jobs
  /** The engines recognise a repeated write by its text, which differs with each encryption. */
  async function storedAs(id: string, name: string, records: string): Promise<string | undefined> {
    const [part] = await jobs.parts(id, name, '')
    return part && decryptPart(cipher, id, name, part.value) === records ? part.value : undefined
  }
  return overriding<StepStore, Unwrapped['steps']>(steps, {
    async history(id, stepPlace, signalPlace, claim) {
      const stored = await steps.history(id, stepPlace, signalPlace, withStoredToken(claim))
      const page = await plain.checkHistory(id, stored)
      return cipher.withKeys(() => ({
        ...page,
        steps: page.steps.map((text, at) =>
          decryptPart(cipher, id, numberedPart(JOB_PARTS.step, stepPlace + at), text),
        ),
        signals: page.signals.map((text) => decryptPart(cipher, id, JOB_PARTS.signal, text)),
      }))
    },
    async append(given, place, records, parts) {
      const claim = withStoredToken(given)
      const name = numberedPart(JOB_PARTS.step, place)
      const write = await keys.encryptOrGiveBack(given, { records, parts }, (job) => ({
        records: job.list(name, records),
        parts: parts?.map((part) => job.part(part)),
      }))
      if (write === undefined) return undefined
      if (place === 0 && write.records === records && cipher.keyring?.current)
        cipher.faults.noteUnencrypted(claim.id)
      const added = await steps.append(claim, place, write.records, write.parts)
      const earlier = added ? undefined : await storedAs(claim.id, name, records)
      return earlier === undefined ? added : steps.append(claim, place, earlier, write.parts)
    },
    appendToEnded: async (id, endedMs, list) =>
      steps.appendToEnded(id, endedMs, await keys.encrypt({ id }, list, (job) => job.part(list))),
    async restart(claim, records, dropped) {
      const name = numberedPart(JOB_PARTS.step, 0)
      const rekeyed = await rekeyRun(state, jobs, claim)
      const token = rekeyed ? tokenWithKey(storedToken(claim.token), rekeyed.keyId) : claim.token
      const text = await keys.encryptOrGiveBack({ ...claim, token }, records, (job) =>
        job.list(name, records),
      )
      if (text === undefined) return false
      const earlier = claim.token ? undefined : await storedAs(claim.id, name, records)
      return steps.restart(withStoredToken(claim), earlier ?? text, dropped, rekeyed?.content)
    },
    suspend: (claim, ...others) => steps.suspend(withStoredToken(claim), ...others),
  })
}

function encryptedSignals(jobs: JobStore, cipher: QueueCipher, keys: JobKeys): SignalStore {
  const { signals } = jobs
  const order = new OrderedLines()
  /** If no job can take the signal, the engine is not asked: a new run may have another key. */
  async function prepare(
    id: string,
    signal: NewJobSignal,
    origin: SignalOrigin,
  ): Promise<NewJobSignal | Signalled> {
    let job = await jobs.stored(id)
    if (signals.outbox && origin !== 'node' && (job === undefined || needsNoInput(job))) {
      if (await signals.outbox.holdsUp(id, signal)) return { outcome: 'ending', state: 'blocked' }
      // A start may have left the outbox between the two reads.
      job = await jobs.stored(id)
    }
    if (job === undefined) return { outcome: 'refused', state: 'unknown' }
    if (!needsNoInput(job)) {
      const keyId = needsNoKey(signal) ? keys.of(id, job) : keys.forSignal(id, job)
      return keys.encryptWith(keyId, id, signal, (encrypter) => encrypter.signal(signal))
    }
    const name = JOB_PARTS.signalKey + signal.key
    const [known] = await jobs.partSizes(id, name)
    return { outcome: known?.name === name ? 'repeated' : 'refused', state: job.state as JobState }
  }
  return overriding<SignalStore, Unwrapped['signals']>(signals, {
    add: async (id, signal, ...others) =>
      order.pass([id], prepare(id, signal, others[0]), (ready) =>
        'outcome' in ready ? ready : signals.add(id, ready, ...others),
      ),
    close: (claim, seen) => signals.close(withStoredToken(claim), seen),
    async start(id, given, signal, ended) {
      const next = ended ? await asSuccessor(jobs, cipher, id, given) : asNewWork(cipher, given)
      const [job, { inherited, own }] = await encryptNew(cipher, keys, id, next, (encrypter) => ({
        own: encrypter?.signal(signal) ?? signal,
        inherited: ended?.signals.map((text) => encrypter?.signalRecord(text) ?? text) ?? [],
      }))
      return signals.start(id, job, own, ended && { ...ended, signals: inherited })
    },
  })
}

/** Like `asNewWork`, for a run that takes the place of another. */
async function asSuccessor(
  jobs: JobStore,
  cipher: QueueCipher,
  id: string,
  job: BlockedJob,
): Promise<BlockedJob> {
  return (await new PlainRecords(cipher, jobs).hasPlainAnswers(id)) ? job : asNewWork(cipher, job)
}

/** Chooses the key of a job that begins without a message, and encrypts what it begins with. */
async function encryptNew<T>(
  cipher: QueueCipher,
  keys: JobKeys,
  id: string,
  job: BlockedJob,
  others: (encrypter: JobEncrypter | undefined) => T,
): Promise<[BlockedJob, T]> {
  // A relay holds an outcome for its run, and so shares that run's key.
  const run = relayTargetOf(id, job)
  const keyId = run === undefined ? cipher.choose(job.options, job.payload) : await keys.lookUp(run)
  cipher.remember(id, keyId)
  return cipher.withKeys(() => [
    encryptContent(cipher, keyId, id, job),
    others(keyId === undefined ? undefined : new JobEncrypter(cipher, keyId, id)),
  ])
}

function decryptError<T extends Pick<JobReport, 'error'>>(
  cipher: QueueCipher,
  id: string,
  of: T,
): T {
  return of.error === null ? of : { ...of, error: cipher.decryptText(id, 'error', of.error) }
}

function decryptReport(cipher: QueueCipher, report: JobReport): JobReport {
  const { job_id: id, progress, result } = report
  const text = result?.text.startsWith(ENCRYPTED_JSON)
    ? cipher.decrypt(id, 'result', ciphertextInJson(result.text))
    : undefined
  return {
    ...decryptError(cipher, id, report),
    progress: progress.map((one) => cipher.decryptText(id, 'progress', one)),
    result: text === undefined ? result : new RawJson(text),
  }
}

function decryptJob(cipher: QueueCipher, job: StoredJob): StoredJob {
  const { attemptLog, id, message, token } = job
  return {
    ...decryptError(cipher, id, job),
    attemptLog: attemptLog.map((attempt) => decryptError(cipher, id, attempt)),
    message: message && decryptContent(cipher, id, message, { keepsKey: true }),
    token: tokenWithKey(token, message && keyIdOf(message)),
  }
}
