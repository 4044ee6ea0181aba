/** The incidents that the detectors are developed against. */
import type { Incident } from '../harness/scenario.ts'
import { hitRatioCollapses } from './cache.ts'
import { failingVersion, slowBottomOfChain, slowReplica, slowVersion } from './calls.ts'
import { crashLoop, descriptorsUsedUp, settingDiffers } from './nodes.ts'
import { messagesExpire, migrationLocksTable, poisonJob, tooFewConsumers } from './queues.ts'
import { frozenSubscriber, mistypedTopic, slowSubscriberLoop } from './topics.ts'

export const KNOWN_INCIDENTS: readonly Incident[] = [
  slowVersion,
  failingVersion,
  slowReplica,
  slowBottomOfChain,
  crashLoop,
  settingDiffers,
  descriptorsUsedUp,
  poisonJob,
  tooFewConsumers,
  messagesExpire,
  hitRatioCollapses,
  mistypedTopic,
  slowSubscriberLoop,
  frozenSubscriber,
  migrationLocksTable,
]
