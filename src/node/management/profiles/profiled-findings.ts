/**
 * Attaches a profile to each finding that wants one, if the profile explains it. Findings reach all
 * readers and the alert channels, so they get only the profile's id and the function's name.
 */
import { type Clock, callerLabel } from '../../../core/base/index.ts'
import { type Finding, findingKey, shellCommand } from '../../../core/telemetry/index.ts'
import { type Profile, type ProfiledCode, profiledAmount } from '../../../core/wire/index.ts'
import { ANONYMOUS } from './enclosing-name.ts'
import type { NodeProfiles, Sample } from './node-profiles.ts'

interface Inquiry {
  attempts: number
  nextAtMs: number
  profile?: Profile
}

const INQUIRIES_MAX = 10
/** A sample can miss the fault. The pause before the next one doubles each time. */
const RETRY_MS = 60_000
/** The share of the profile, and of the slow work's time, that a function must account for. */
const SHARE_MIN = 0.3
/** The share of the clock's time below which a function is harmless. */
const LOAD_MIN = 0.03
/** From this share on, work queues for the event loop, and so takes far longer than its code. */
const LOAD_SATURATED = 0.6
const KEPT_BYTES_MIN = 2 ** 19

export class ProfiledFindings {
  readonly #clock: Clock
  readonly #profiles: Pick<NodeProfiles, 'sample'>
  #inquiries = new Map<string, Inquiry>()

  constructor(clock: Clock, profiles: Pick<NodeProfiles, 'sample'>) {
    this.#clock = clock
    this.#profiles = profiles
  }

  /** Takes all current findings. A sample needs some seconds, so a later call attaches it. */
  attach(findings: readonly Finding[]): Finding[] {
    const known = this.#inquiries
    this.#inquiries = new Map()
    return findings.map((finding) => {
      const { node, severity, wantsProfile: kind } = finding
      if (
        kind === undefined ||
        (severity === 'info' && kind === 'cpu') ||
        this.#inquiries.size >= INQUIRIES_MAX
      )
        return finding
      const key = findingKey(finding)
      const nowMs = this.#clock.monotonic()
      const inquiry = known.get(key) ?? { attempts: 0, nextAtMs: nowMs }
      this.#inquiries.set(key, inquiry)
      if (inquiry.profile !== undefined) return withProfile(finding, inquiry.profile)
      if (nowMs < inquiry.nextAtMs) return finding
      inquiry.nextAtMs = nowMs + RETRY_MS * 2 ** inquiry.attempts++
      this.#profiles
        .sample(node, kind)
        .then((sample) => {
          if (sample !== undefined && explains(sample, finding)) inquiry.profile = sample.profile
        })
        // A malformed answer of another node counts as none.
        .catch(() => {})
      return finding
    })
  }
}

function explains({ loads, profile }: Sample, { work }: Finding): boolean {
  const value = profile.hotspots[0]?.value ?? 0
  if (value < SHARE_MIN * profile.total) return false
  if (profile.kind === 'heap') return value >= KEPT_BYTES_MIN
  const load = value / 1000 / profile.seconds
  if (load < LOAD_MIN) return false
  if (work === undefined || work.kind === 'resource' || load >= LOAD_SATURATED) return true
  // Work that takes much longer waits for something else. If it takes much less, the function
  // belongs to other work.
  const ofWork = loads[callerLabel(work)] ?? 0
  return load >= SHARE_MIN * ofWork && ofWork >= SHARE_MIN * load
}

function withProfile(
  { machine: _machine, unexplained: _unexplained, ...finding }: Finding,
  profile: Profile,
): Finding {
  const { hotspots, id, kind, node, seconds } = profile
  const { name, value } = hotspots[0] as ProfiledCode
  const code = name === ANONYMOUS ? 'one function of the application' : `the function '${name}'`
  const cost =
    kind === 'cpu'
      ? `runs ${Math.min(100, Math.round(value / 10 / seconds))} % of the time`
      : `allocated ${profiledAmount(kind, value)} in ${seconds} s that stayed in use`
  return {
    ...finding,
    profile: id,
    detail: `${finding.detail ?? ''} A profile of ${node} shows that ${code} ${cost}.`.trim(),
    command: shellCommand('mpreg profile', id),
    ...(kind === 'cpu' &&
      finding.afterChange === undefined && {
        remedy: 'Make that function faster, or move its work to a worker thread.',
      }),
  }
}
