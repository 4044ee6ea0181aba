/** Exposes locks as RPC functions, so that clients in any language can use them. */

import type { SystemFunction } from '../../../cluster/contract/index.ts'
import { type Call, originOf } from '../../../core/rpc/index.ts'
import { LOCK_HOLDER_TEXT } from '../../../core/wire/index.ts'
import {
  declare,
  type FunctionContext,
  optional,
  text,
  timeoutOf,
  waitMsOf,
} from './function-context.ts'

const NAME = text('name of the lock')
const HOLDER = text('as in lock_acquire')

export function lockFunctions(context: FunctionContext): SystemFunction[] {
  return [
    acquireFunction(context),
    placeFunction(
      context,
      'renew',
      'Keeps a lock, or a place among those who wait. False: it is lost.',
    ),
    placeFunction(context, 'release', 'Releases a lock, or stops waiting for it.'),
    declare(
      'lock_info',
      'Shows who holds a lock and who waits.',
      'dict | None',
      { name: NAME },
      async (call: Call, name: string) => {
        context.demandRead(call, name)
        return context.ask({ ask: 'lock', name }, timeoutOf(call))
      },
    ),
  ]
}

function placeFunction(
  context: FunctionContext,
  ask: 'release' | 'renew',
  summary: string,
): SystemFunction {
  return declare(
    `lock_${ask}`,
    summary,
    'bool',
    { name: NAME, holder: HOLDER },
    async (call: Call, name: string, holder: string) => {
      context.demandWrite(call, name)
      return context.ask({ ask, name, holder }, timeoutOf(call))
    },
  )
}

function acquireFunction(context: FunctionContext): SystemFunction {
  return declare(
    'lock_acquire',
    'Takes a lock, or waits for it. The answer has its token, or 0 while others hold it: then ask again.',
    'dict',
    {
      name: NAME,
      holder: text('who asks; the same when renewing and releasing'),
      holders: optional('int', 1, 'how many may hold it at once'),
      lease_seconds: optional(
        'float',
        10,
        'the lock is released if its holder does not renew it for this long',
      ),
      wait_seconds: optional('float', 20, 'how long to wait, at most 20'),
      info: optional(
        'str',
        '',
        'a description of the holder; if it is given, the lock is also written to the audit log',
      ),
    },
    async (
      call: Call,
      name: string,
      holder: string,
      holders: number,
      lease: number,
      wait: number,
      info: string,
    ) => {
      context.demandWrite(call, name)
      const leaseMs = 1000 * lease
      // Wait for at most half the lease, so that a waiting application asks again before it loses
      // its place in the queue.
      const waitMs = Math.min(waitMsOf(call, wait), leaseMs / 2)
      const { connectionId, program = 'a program', remote } = call.caller
      const who = info || (connectionId === '' ? '' : LOCK_HOLDER_TEXT.write({ program, remote }))
      const origin = originOf(call)?.text
      return context.ask(
        { ask: 'acquire', name, holder, holders, info: who, leaseMs, waitMs, origin },
        timeoutOf(call),
      )
    },
  )
}
