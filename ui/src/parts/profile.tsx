/** Shows which code used a node's processor time or memory. Only operators may read profiles. */
import { useSignal } from '@preact/signals'
import type { ProfileKind } from '../../../src/core/wire/monitoring/management-profiles.ts'
import { profiledAmount } from '../../../src/core/wire/monitoring/work-units.ts'
import { go, link } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { command } from '../data/api.ts'
import { now } from '../data/fabric.ts'
import { capitalized, clock, named, visible, whole } from '../words.ts'
import { Asked } from './asked.tsx'
import { FlameGraph } from './flame-graph.tsx'
import { Listing } from './listing.tsx'

const TAKING_TIMEOUT_MS = 60_000
const HOTSPOTS_MAX = 5

export function KeptProfile({ id }: { readonly id: string }) {
  const state = useAnswer('/profiles/{id}', { parts: { id } }, 0)
  return (
    <Asked
      state={state.value}
      missing={<p class="quiet">No node of this cluster has this profile.</p>}
    >
      {({ profile, profile: { at, hotspots, kind, node, seconds, total } }) => (
        <>
          <Listing
            title={`${kind === 'cpu' ? 'Processor time' : 'New memory that stayed in use'} on ${named(node)}, ${seconds} s from ${clock(at, now.value, true)}`}
            none="No function of the application was sampled."
            heads={[
              ['Function'],
              [kind === 'cpu' ? 'Time' : 'Memory', 'num w-number'],
              ['Share %', 'num w-number'],
            ]}
          >
            {hotspots.slice(0, HOTSPOTS_MAX).map(({ name, place, value }) => (
              <tr key={`${name} ${place}`}>
                <td class="wrap">
                  {visible(name)} <span class="quiet">{`at ${visible(place)}`}</span>
                </td>
                <td class="num">{profiledAmount(kind, value)}</td>
                <td class="num">{whole((100 * value) / total)}</td>
              </tr>
            ))}
          </Listing>
          <FlameGraph key={id} profile={profile} />
        </>
      )}
    </Asked>
  )
}

/** The sentence that adds the file and line to a problem's summary. */
export function ProfiledPlace({ id }: { readonly id: string }) {
  const { answer } = useAnswer('/profiles/{id}', { parts: { id } }, 0).value
  const place = answer?.profile.hotspots[0]?.place
  if (place === undefined) return null
  return (
    <>
      {' The code is at '}
      <a href={profilePage(id)}>{visible(place)}</a>.
    </>
  )
}

export function TakeProfile({ node }: { readonly node: string }) {
  const isTaking = useSignal(false)
  const failure = useSignal('')
  async function take(kind: ProfileKind): Promise<void> {
    const page = location.pathname
    isTaking.value = true
    try {
      const question = { query: { node, kind }, patienceMs: TAKING_TIMEOUT_MS }
      const { profile } = await command('/profiles', question)
      if (location.pathname === page) go(profilePage(profile.id))
    } catch (error) {
      failure.value = capitalized(visible((error as Error).message))
    }
    isTaking.value = false
  }
  return (
    <section>
      <h2>Profile</h2>
      <div class="actions">
        <button type="button" class="act" disabled={isTaking.value} onClick={() => take('cpu')}>
          Sample processor time
        </button>
        <button type="button" class="act" disabled={isTaking.value} onClick={() => take('heap')}>
          Sample allocations
        </button>
        <span aria-live="polite">
          {isTaking.value ? 'Sampling for ten seconds…' : failure.value}
        </span>
      </div>
    </section>
  )
}

function profilePage(id: string): string {
  return link(`/profiles/${encodeURIComponent(id)}`)
}
