/** Logs nodes that join and leave, which operators want to see without enabling a debug scope. */

import type { Membership } from '../../../cluster/fabric/index.ts'
import { type LogScope, printable } from '../../../core/base/index.ts'

export function logPeers(membership: Pick<Membership, 'observe'>, log: LogScope): void {
  membership.observe(({ event, previous, state }) => {
    const node = printable(event.node_id)
    if (state === 'alive' && previous === undefined) log.info(`node ${node} joined`)
    else if (state === 'alive' && (previous === 'failed' || previous === 'left'))
      log.info(`node ${node} is back`)
    else if (state === 'left' && previous !== undefined && previous !== 'left')
      log.info(`node ${node} left with a goodbye`)
    else if (state === 'failed' && previous !== undefined && previous !== 'failed') {
      log.warn(
        `node ${node} vanished without a goodbye (${printable(event.reason)}): is its process running, and can it be reached?`,
      )
    }
  })
}
