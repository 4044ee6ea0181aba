/**
 * Captures profiles and heap snapshots of the process for debugging.
 *
 * Only one capture runs at a time in the whole process, however many nodes it contains. Each
 * capture slows the process down, and two would measure each other.
 */
import type { HeapProfiler, Profiler } from 'node:inspector'
import type { Session } from 'node:inspector/promises'
import type { Readable } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { getHeapSnapshot } from 'node:v8'
import type { LogScope } from '../../../core/base/index.ts'
import { RUNTIME, runtimeHas } from '../../../core/platform/runtime.ts'
import { EvidenceRefusedError } from '../../../core/telemetry/index.ts'
import type { ProfileKind } from '../../../core/wire/index.ts'
import type { EvidenceViews } from '../../../observe/http-api/index.ts'
import { sampleAllocations } from './heap-sampler.ts'

interface Sampling {
  readonly kind: ProfileKind
  readonly seconds: number
  /** The time between two samples of the processor. */
  readonly everyUs?: number
  readonly signal: AbortSignal
}

/** The capture in progress and its start time. This state is shared by all nodes in the process. */
let taking: { readonly what: string; readonly startedMs: number } | undefined

export function createEvidence(log: LogScope): EvidenceViews {
  return {
    async cpuProfile(seconds, signal) {
      return JSON.stringify(await sampleProcess(log, { kind: 'cpu', seconds, signal }))
    },

    heapSnapshot(gone) {
      const release = claim('a heap snapshot')
      try {
        log.info('heap snapshot begins; the process is frozen meanwhile')
        const startedMs = performance.now()
        const snapshot: Readable = getHeapSnapshot()
        log.info(`heap snapshot taken in ${Math.round(performance.now() - startedMs)} ms, and sent`)
        snapshot.once('close', release)
        gone.addEventListener('abort', () => snapshot.destroy(), { once: true })
        return snapshot
      } catch (error) {
        release()
        throw error
      }
    },
  }
}

/** Rejects with `EvidenceRefusedError` if no profile can be taken now. */
export async function sampleProcess(
  log: LogScope,
  sampling: Sampling,
): Promise<Profiler.Profile | HeapProfiler.SamplingHeapProfile> {
  const { kind, seconds, signal } = sampling
  signal.throwIfAborted()
  const release = claim(`a profile of ${seconds} s`)
  let session: Session | undefined
  try {
    const begun = await profiling(sampling)
    session = begun.session
    log.info(`${kind === 'cpu' ? 'processor' : 'allocation'} profile of ${seconds} s begins`)
    await pause(seconds * 1000, undefined, { signal, ref: false })
    if (kind === 'heap') return await begun.endAllocations()
    const { profile } = await session.post('Profiler.stop')
    log.info(`processor profile taken samples=${profile.samples?.length ?? 0}`)
    return profile
  } finally {
    session?.disconnect()
    release()
  }
}

/** @throws {EvidenceRefusedError} If another capture is in progress. */
function claim(what: string): () => void {
  if (taking !== undefined) {
    const seconds = Math.round((performance.now() - taking.startedMs) / 1000)
    throw new EvidenceRefusedError(
      `${taking.what} began ${seconds} s ago, and only one is taken at a time; try again later`,
      {
        code: 'EVIDENCE_BUSY',
      },
    )
  }
  const own = { what, startedMs: performance.now() }
  taking = own
  return () => {
    if (taking === own) taking = undefined
  }
}

/**
 * Opens an inspector session and starts its profiler.
 * @throws {EvidenceRefusedError} If the runtime lacks the inspector or its profilers.
 */
async function profiling({ everyUs = 1_000, kind }: Sampling) {
  let session: Session | undefined
  try {
    if (!runtimeHas('profiles'))
      throw new Error(`${RUNTIME} lacks the profilers of V8. Use the runtime's own profiler`)
    const inspector = await import('node:inspector/promises')
    session = new inspector.Session()
    session.connect()
    const endAllocations = await sampleAllocations(session)
    if (kind === 'heap') return { session, endAllocations }
    // The profiler cannot see a hot loop that V8 compiled earlier by on-stack replacement. This
    // call collects garbage at once, which drops such code, so V8 compiles it again in view.
    await endAllocations({ mayHaveGarbage: true })
    await session.post('Profiler.enable')
    await session.post('Profiler.setSamplingInterval', { interval: everyUs })
    await session.post('Profiler.start')
    return { session, endAllocations }
  } catch (cause) {
    session?.disconnect()
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new EvidenceRefusedError(`no profile can be taken: ${reason}`, {
      code: 'EVIDENCE_UNAVAILABLE',
      cause,
    })
  }
}
