import { it } from 'vitest'

it('computes forever', () => {
  spinForever()
})

/**
 * Blocks the event loop permanently, but uses only a third of a processor, because other tests run
 * at the same time.
 */
function spinForever(): void {
  const cell = new Int32Array(new SharedArrayBuffer(4))
  for (let n = 1; n > 0; n = (n * 7) % 1_000_003) if (n === 1) Atomics.wait(cell, 0, 0, 8)
}
