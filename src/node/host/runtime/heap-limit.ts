/**
 * Works out how much memory long-lived objects may use. V8 reports only the sum of that limit and
 * the space for new objects, which is anything from 3 to 192 MB, so a process runs out of memory
 * before it reaches the reported limit.
 */

export interface HeapSizing {
  /** V8's `heap_size_limit`. */
  readonly reportedBytes: number
  /** The memory of the container, or else of the machine. */
  readonly memoryBytes: number
  /** `NODE_OPTIONS`, followed by the options of the command line. */
  readonly flags: string
  /** The `maxOldGenerationSizeMb` of a worker thread. */
  readonly threadMegabytes?: number | undefined
}

const MB = 2 ** 20
/** The space for new objects is three semi-spaces. */
const SEMI_SPACES = 3
/** The most that V8 reserves for new objects unless a flag asks for more. */
const YOUNG_BYTES_MAX = 192 * MB
/** V8 gives old objects half of the memory, but at least 256 MB and at most 2 or 4 GB. */
const DEFAULT_BYTES_MIN = 256 * MB
const DEFAULT_CAPS = [4_096 * MB, 2_048 * MB]
/** The share of new objects that is assumed if no known size fits the reported limit. */
const YOUNG_SHARE = 0.1

export function oldGenerationLimit(sizing: HeapSizing): number {
  const { flags, memoryBytes, reportedBytes, threadMegabytes = 0 } = sizing
  const percent = flagValue('max-old-space-size-percentage', flags)
  // Node.js prefers the percentage if both flags are given.
  const old =
    MB *
    (Math.floor((percent / 100) * (memoryBytes / MB)) || flagValue('max-old-space-size', flags))
  if (old > 0 && old < reportedBytes) return old
  const young = SEMI_SPACES * MB * flagValue('max-semi-space-size', flags)
  if (young > 0 && young < reportedBytes) return reportedBytes - young
  const known = [
    threadMegabytes * MB,
    ...DEFAULT_CAPS,
    Math.max(DEFAULT_BYTES_MIN, memoryBytes / 2),
  ].find((bytes) => bytes > 0 && bytes < reportedBytes && reportedBytes - bytes <= YOUNG_BYTES_MAX)
  return Math.round(known ?? reportedBytes - Math.min(YOUNG_BYTES_MAX, YOUNG_SHARE * reportedBytes))
}

/** Returns 0 if the flag is not given. The last mention counts, as it does for V8. */
function flagValue(flag: string, flags: string): number {
  const mentions = flags.replaceAll('_', '-').matchAll(new RegExp(`--${flag}[= ]([\\d.]+)`, 'g'))
  return Number([...mentions].at(-1)?.[1] ?? 0)
}
