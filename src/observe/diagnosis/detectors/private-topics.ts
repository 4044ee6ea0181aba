/** Recognises the topics of single users, which fall silent whenever a user closes a tab. */
import { USER_IDENTITY } from '../../../core/base/index.ts'
import type { SeriesOfSubject } from './open-work.ts'

/** The manual names the topics of one user like this, but a service may use such a name too. */
const USER_TOPIC = /^user\.[^.]+\./
/** A topic with more deliveries for each publication is a broadcast. */
const TABS_MAX = 5

export function isPrivateTopic(name: string, related: SeriesOfSubject, isYoung: boolean): boolean {
  const deliveries = related('deliver')
  if (USER_TOPIC.test(name) && (isYoung || deliveries === undefined)) return true
  if (!deliveries?.has({ label: 'program', value: USER_IDENTITY }) || deliveries.varies('program'))
    return false
  return deliveries.whole.traffic.usual <= TABS_MAX * (related('publish')?.whole.traffic.usual ?? 0)
}
