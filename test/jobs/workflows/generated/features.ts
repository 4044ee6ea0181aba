/** The additions to the plain grammar and its faults. Each case uses only a few of them. */
import { createSeededRandom } from '../../../../src/core/base/index.ts'

export const FEATURES = [
  /** Code with and without `patched` runs side by side, through a rollback and a second deploy. */
  'versions',
  /** A deploy replaces all workers with code that has dropped `patched` and kept its new path. */
  'removal',
  /** The same change comes in a rolling deploy. */
  'rolling-removal',
  /** Runs have generations, output and retries, and writes arrive after their repetition. */
  'stragglers',
  /** Steps begin inside steps. */
  'inner-steps',
  /** Runs and their children share a key under `maxOpenPerKey`. */
  'slots',
  /** Runs drain their signals, and senders go on until they are refused. */
  'draining',
  /** Runs answer and refuse requests, whose callers repeat them. */
  'requests',
  /** Runs and children have a `timeoutMs`. */
  'deadlines',
  /** Steps save checkpoints. */
  'checkpoints',
] as const

export type Feature = (typeof FEATURES)[number]

/** A case has one history of deploys, so these exclude each other. */
export const DEPLOYS: readonly Feature[] = ['versions', 'removal', 'rolling-removal']

/** The features take turns with the plain grammar, and some seeds combine several of them. */
export function featuresOf(seed: number, among: readonly Feature[] = FEATURES): Feature[] {
  const random = createSeededRandom(seed + 1_000_000, () => 0)
  const first = among[seed % (among.length + 1)]
  if (first === undefined) return []
  const chosen = [first, ...among.filter((one) => one !== first && random.next() < 0.15)]
  const deploy = chosen.find((one) => DEPLOYS.includes(one))
  return chosen.filter((one) => one === deploy || !DEPLOYS.includes(one))
}
