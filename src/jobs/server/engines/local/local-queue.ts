/** A queue that belongs to one node, and is kept in memory or in SQLite. */

import { QueueFront } from '../../front/queue-front.ts'
import { LocalEngine } from './local-engine.ts'
import { type LocalQueueInit, LocalQueueState } from './local-queue-state.ts'

export class LocalQueue extends QueueFront<LocalEngine> {
  constructor(init: LocalQueueInit) {
    const state = new LocalQueueState(init)
    super(state, new LocalEngine(state, init.place))
  }
}
