import { expect, it } from 'vitest'
import type { MemberState, MembershipChange } from '../../../cluster/fabric/index.ts'
import { type LogScope, silentLog } from '../../../core/base/index.ts'
import { logPeers } from './membership-log.ts'

it('logs nodes that join, vanish, return and leave, and warns only about those that vanish', () => {
  const lines: string[] = []
  const log: LogScope = {
    ...silentLog,
    info: (line) => void lines.push(`INFO ${line}`),
    warn: (line) => void lines.push(`WARNING ${line}`),
  }
  let report: (change: MembershipChange) => void = () => {}
  const observe = (observer: typeof report) => {
    report = observer
    return () => true
  }
  logPeers({ observe }, log)
  let previous: MemberState | undefined
  for (const state of ['alive', 'suspect', 'failed', 'alive', 'left'] as const) {
    report({ event: { node_id: 'ws://b:1', reason: 'why' }, previous, state } as MembershipChange)
    previous = state
  }
  expect(lines.map((line) => line.split(' ').slice(0, 4).join(' '))).toEqual([
    'INFO node ws://b:1 joined',
    'WARNING node ws://b:1 vanished',
    'INFO node ws://b:1 is',
    'INFO node ws://b:1 left',
  ])
})
