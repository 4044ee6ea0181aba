/** Draws a call tree with each caller above the functions that it calls. A click zooms in. */
import { useSignal } from '@preact/signals'
import type {
  Profile,
  ProfileFrame,
} from '../../../src/core/wire/monitoring/management-profiles.ts'
import { profiledAmount } from '../../../src/core/wire/monitoring/work-units.ts'
import { visible } from '../words.ts'

const ROW_PX = 24
/** Narrower frames appear only after zooming in. */
const SHARE_MIN = 0.01

export function FlameGraph({ profile: { frames, kind, total } }: { readonly profile: Profile }) {
  const chosen = useSignal(0)
  const root = { name: 'All', place: '', value: total, depth: -1, is_application: false }
  const all = placed([root, ...frames])
  const zoom = all[chosen.value] ?? { ...root, start: 0 }
  const shareAt = (value: number) => Math.min(1, Math.max(0, (value - zoom.start) / zoom.value))
  const shown = all
    .map((frame, index) => {
      const left = shareAt(frame.start)
      return { frame, index, left, width: shareAt(frame.start + frame.value) - left }
    })
    .filter(({ width }) => width >= SHARE_MIN)
  const rows = 2 + Math.max(-1, ...shown.map(({ frame }) => frame.depth))
  const about = ({ name, place, value }: ProfileFrame): string =>
    visible(`${name}${place && ` at ${place}`}: ${profiledAmount(kind, value)}`)
  return (
    <>
      <p class="quiet flame-caption" aria-live="polite">
        {chosen.value === 0
          ? "The application's own functions are coloured. Select a function to zoom in."
          : about(zoom)}
      </p>
      <div class="flame" style={{ height: `${rows * ROW_PX}px` }}>
        {shown.map(({ frame, index, left, width }) => (
          <button
            key={index}
            type="button"
            class={frame.is_application ? 'application' : undefined}
            title={about(frame)}
            style={{
              top: `${(frame.depth + 1) * ROW_PX}px`,
              height: `${ROW_PX}px`,
              left: `${100 * left}%`,
              width: `${100 * width}%`,
            }}
            onClick={() => (chosen.value = index)}
          >
            {visible(frame.name)}
          </button>
        ))}
      </div>
    </>
  )
}

/** A frame starts where its caller starts, or where its previous sibling ends. */
function placed(frames: readonly ProfileFrame[]) {
  const next = new Map<number, number>()
  return frames.map((frame) => {
    const start = next.get(frame.depth) ?? 0
    next.set(frame.depth, start + frame.value).set(frame.depth + 1, start)
    return { ...frame, start }
  })
}
