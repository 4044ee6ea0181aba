import { describe, expect, it } from 'vitest'
import { encodeJson } from '../../../core/wire/index.ts'
import {
  disconnectedStaleSeconds,
  loadObject,
  loadScore,
  loadStaleSeconds,
  silentStaleSeconds,
  targetHint,
} from './load.ts'

describe('the load of a peer', () => {
  it('is the number of clients, plus 500 for an old status and 1000 for a disconnected peer', () => {
    expect(loadScore(3, 'ok', false)).toBe(3)
    expect(loadScore(3, 'ok', true)).toBe(503)
    expect(loadScore(3, 'disconnected', true)).toBe(1503)
  })

  it('encodes timestamps and the score as floats', () => {
    const facts = {
      status: 'ok',
      timestamp: 5,
      active_clients: 2,
      peer_count: 3,
      metrics: { messages_processed: 17, other_messages: 'x' },
    }
    expect(encodeJson(loadObject(facts, false))).toBe(
      '{"active_clients":2,"peer_count":3,"status":"ok","status_timestamp":5.0,"messages_processed":17,"rpc_responses_skipped":0,"server_messages":0,"other_messages":0,"load_score":2.0}',
    )
  })

  it("defines the age at which a peer's status is stale", () => {
    expect(targetHint(0, 0)).toBe(1)
    expect(targetHint(3, 7)).toBe(7)
    expect(disconnectedStaleSeconds(0.5, 3)).toBe(2)
    expect(disconnectedStaleSeconds(0.1, 3)).toBe(1)
    expect(disconnectedStaleSeconds(1, 100)).toBe(10)
    expect(silentStaleSeconds(0.5, 3)).toBe(6)
    expect(silentStaleSeconds(0.1, 3)).toBe(3)
    expect(loadStaleSeconds(5, [])).toBe(15)
    expect(loadStaleSeconds(0.1, [])).toBe(1)
    expect(loadStaleSeconds(5, ['sync/1', 'status/1'])).toBe(205)
  })
})
