/** Recognises the topics of single users, which fall silent whenever a user closes a tab. */
import { isUserTopic, USER_IDENTITY } from '../../../core/base/index.ts'
import type { SeriesOfSubject } from './open-work.ts'

/** A topic with more deliveries for each publication is a broadcast. */
const TABS_MAX = 5

export function isPrivateTopic(name: string, related: SeriesOfSubject, isYoung: boolean): boolean {
  const deliveries = related('deliver')
  if (isUserTopic(name) && (isYoung || deliveries === undefined)) return true
  if (!deliveries?.has({ label: 'program', value: USER_IDENTITY }) || deliveries.varies('program'))
    return false
  return deliveries.whole.traffic.usual <= TABS_MAX * (related('publish')?.whole.traffic.usual ?? 0)
}
