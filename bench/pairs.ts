/**
 * Measures two contenders in interleaved order (A B B A A B …), one at a time, on an otherwise idle
 * machine.
 *
 * Absolute numbers drift with the state of the machine, but the ratio of two adjacent runs does
 * not. A comparison is therefore the median of the per-pair ratios, and their spread shows how far
 * it can be trusted.
 */
import { type Summary, summarize } from './statistics.ts'

export interface PairOutcome {
  readonly ours: Summary
  readonly theirs: Summary
  /** The ratio of ours to theirs, computed for each pair. */
  readonly ratio: Summary
  /** The comparison of ours with the same contender without monitoring, if that took part. */
  readonly monitoring?: PairOutcome
}

/** A running contender. */
export interface Contender {
  warmUp(): Promise<unknown>
  measure(): Promise<number>
  stop(): Promise<void>
}

/** The number of pairs after which both contenders are restarted. */
const PAIRS_OF_A_START = 2
/**
 * The number of alternating runs of each contender within one pair. A shared machine changes its
 * speed several times a second.
 */
const SLICES = 4
/** The number of warm-up rounds. */
const WARM_UP_TURNS = 4

/**
 * @param unmonitored Our contender without monitoring. It runs on the other side of ours than the
 *   peer does, so that each ratio comes from adjacent runs.
 */
export async function measurePairs(
  runs: number,
  ours: () => Promise<number>,
  theirs: () => Promise<number>,
  unmonitored?: () => Promise<number>,
): Promise<PairOutcome> {
  const samples = await takePairs(runs, ours, theirs, unmonitored)
  const outcome = outcomeOf(samples)
  if (unmonitored === undefined) return outcome
  return { ...outcome, monitoring: outcomeOf({ ours: samples.ours, theirs: samples.unmonitored }) }
}

/**
 * Like `measurePairs`, but for contenders that differ by only a few percent. Within a pair, each
 * contender runs {@link SLICES} times, and both are restarted every few pairs.
 *
 * Two processes of the same program can differ in speed by a few percent for their whole lifetime,
 * because the first decisions of the JIT compiler persist. A process that is started and warmed up
 * before the other is slower by a similar amount (measured with two identical contenders), so the
 * start order alternates as well.
 */
export async function measureFreshPairs(
  runs: number,
  startOurs: () => Promise<Contender>,
  startTheirs: () => Promise<Contender>,
): Promise<PairOutcome> {
  const samples = { ours: [] as number[], theirs: [] as number[] }
  for (let done = 0; done < runs; done += PAIRS_OF_A_START) {
    const oursFirst = (done / PAIRS_OF_A_START) % 2 === 0
    const first = await (oursFirst ? startOurs() : startTheirs())
    const second = await (oursFirst ? startTheirs() : startOurs())
    for (let turn = 0; turn < WARM_UP_TURNS; turn++)
      for (const contender of [first, second]) await contender.warmUp()
    const [ours, theirs] = oursFirst ? [first, second] : [second, first]
    for (let pair = 0; pair < Math.min(runs - done, PAIRS_OF_A_START); pair++) {
      const slices = await takePairs(SLICES, ours.measure, theirs.measure)
      samples.ours.push(mean(slices.ours))
      samples.theirs.push(mean(slices.theirs))
    }
    await ours.stop()
    await theirs.stop()
  }
  return outcomeOf(samples)
}

/** The measured values. The n-th value of `ours` is paired with the n-th value of `theirs`. */
interface PairSamples {
  readonly ours: readonly number[]
  readonly theirs: readonly number[]
}

async function takePairs(
  runs: number,
  ours: () => Promise<number>,
  theirs: () => Promise<number>,
  unmonitored?: () => Promise<number>,
): Promise<PairSamples & { readonly unmonitored: readonly number[] }> {
  const measures = { unmonitored, ours, theirs }
  const samples = { unmonitored: [] as number[], ours: [] as number[], theirs: [] as number[] }
  const order = ['unmonitored', 'ours', 'theirs'] as const
  for (let i = 0; i < runs; i++)
    for (const side of i % 2 === 0 ? order : order.toReversed()) {
      const measure = measures[side]
      if (measure !== undefined) samples[side].push(await measure())
    }
  return samples
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** Summarizes pairs that were measured individually. */
export function outcomeOf({ ours, theirs }: PairSamples): PairOutcome {
  return {
    ours: summarize(ours),
    theirs: summarize(theirs),
    ratio: summarize(ours.map((value, i) => value / (theirs[i] as number))),
  }
}
