/**
 * A real environment with accelerated time, in which each second takes only a fraction of a second.
 * A node runs in it as usual, on real sockets. This lets a test observe what the node does every
 * few seconds or evaluates over minutes.
 *
 * Time slows down on a busy machine: a pause of the process counts as at most {@link PAUSE_MS_MAX},
 * however long it really was. Otherwise each pause would be multiplied for the nodes, and they
 * would consider their peers dead.
 */
import {
  type Cancel,
  createRealEnv,
  createVirtualTime,
  type Env,
  silentLog,
} from '../../../src/core/base/index.ts'

const BEAT_MS = 4
const PAUSE_MS_MAX = 20

export function createTimeLapse(speed: number): Env {
  const { clock: real, log, random } = createRealEnv({ log: silentLog })
  const startedAt = real.wall()
  const time = createVirtualTime()
  let beatAt = real.monotonic()
  let latest = 0
  let beat: NodeJS.Timeout | undefined
  let isAdvancing = false

  const sinceBeat = () => Math.min(real.monotonic() - beatAt, PAUSE_MS_MAX) * speed
  const monotonic = () =>
    (latest = Math.max(latest, time.clock.monotonic() + (isAdvancing ? 0 : sinceBeat())))
  const advance = async () => {
    if (isAdvancing) return
    const passed = sinceBeat()
    beatAt = real.monotonic()
    isAdvancing = true
    await time.advance(passed).finally(() => (isAdvancing = false))
    if (time.pendingTimers > 0) return
    clearInterval(beat)
    beat = undefined
  }
  const living = (cancel: Cancel): Cancel => {
    if (beat === undefined) {
      beatAt = real.monotonic()
      beat = setInterval(() => void advance(), BEAT_MS)
    }
    return cancel
  }

  return {
    log,
    random,
    clock: { wall: () => startedAt + monotonic() / 1000, monotonic },
    timers: {
      after: (ms, fn) => living(time.timers.after(ms, fn)),
      every: (ms, fn) => living(time.timers.every(ms, fn)),
    },
  }
}
