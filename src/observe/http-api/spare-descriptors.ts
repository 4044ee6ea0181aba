/** Holds file descriptors in reserve, so that code can be loaded after all others are used up. */
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import type { Cancel } from '../../core/base/index.ts'

/** The package's files are read one at a time, but other threads may take descriptors meanwhile. */
const SPARE_DESCRIPTORS = 4

/** Returns the function that releases them. It is safe to call more than once. */
export function reserveDescriptors(): Cancel {
  const held: number[] = []
  try {
    while (held.length < SPARE_DESCRIPTORS) held.push(openSync(devNull, 'r'))
  } catch {
    // A sandbox may forbid the file. The node then works without a reserve.
  }
  return () => {
    for (const descriptor of held.splice(0)) closeSync(descriptor)
  }
}
