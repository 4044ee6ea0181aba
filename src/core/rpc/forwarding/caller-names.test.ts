import { describe, expect, it } from 'vitest'
import { type FabricHeaders, RawJson } from '../../wire/index.ts'
import type { Caller } from '../call.ts'
import { CallerNames, type CallerTrust, callerMemberIn, withCallerMember } from './caller-names.ts'
import { ownCaller } from './internal-calls.ts'
import { knownIdentity, unprovedCluster } from './remote-caller.ts'

/**
 * `near` (in this cluster) and `far` (in another) have authenticated as nodes. `old` and `odd` have
 * not.
 */
const trust: CallerTrust = {
  asksForCredentials: true,
  namesCallers: true,
  vouches: (node) => node === 'near' || node === 'far',
  clusterOf: (node) => (node === 'far' || node === 'odd' ? 'emea' : 'apac'),
}
const names = new CallerNames('apac', trust)

function headers(metadata: string, source = 'apac'): FabricHeaders {
  return {
    correlation_id: 'c',
    source_cluster: source,
    target_cluster: null,
    routing_path: [],
    federation_path: [],
    hop_budget: null,
    priority: 'normal',
    metadata: new RawJson(metadata),
  }
}
function heard(from: string, metadata: string, source?: string): Caller {
  return names.callerOf(from, names.believed(from, headers(metadata, source)), null)
}
const client = (name: string | null): Caller => ({
  ...ownCaller('apac'),
  connectionId: '7',
  credential: name,
  identity: name,
})

describe('a caller name passed between nodes', () => {
  it.each(['pages', 'a "quoted" one', 'schlüssel', '🔑'])('arrives unchanged: %s', (name) => {
    const caller = heard('near', `{"deadline_ms":5${names.memberFor(client(name))}}`)
    expect(caller).toMatchObject({ credential: name, identity: name })
  })

  it('is prefixed with its cluster in another cluster, and forwarded with that prefix', () => {
    const caller = heard('far', '{"caller":["pages"]}', 'emea')
    expect(caller.identity).toBe('emea/pages')
    expect(() => caller.credential).toThrow('client of another cluster')
    const next = heard('near', `{${names.memberFor(caller).slice(1)}}`)
    expect(next.identity).toBe('emea/pages')
  })

  it("is null for a node's own calls, and for all callers if nodes require no credentials", () => {
    const program = heard('near', `{${names.memberFor(ownCaller('apac')).slice(1)}}`)
    expect(program).toMatchObject({ credential: null, identity: null })
    expect(names.memberFor(program)).toBe(names.memberFor(ownCaller('apac')))
    expect(names.memberFor(client(null))).toBe('')
    const open = new CallerNames('apac', { ...trust, asksForCredentials: false })
    expect(open.callerOf('old', headers('{}'), null)).toMatchObject({ credential: null })
    expect(new CallerNames('apac', undefined).memberFor(client('pages'))).toBe('')
  })

  it('defaults to null for calls that only nodes make, because a node may send no name', () => {
    const unnamed = headers('{"deadline_ms":5}')
    expect(names.callerOf('old', unnamed, null, true)).toMatchObject({ credential: null })
    const client = headers('{"caller":["pages"]}')
    expect(names.callerOf('near', client, null, true)).toMatchObject({ credential: 'pages' })
  })

  it.each<[string, string, string, string?]>([
    ['nobody named it', 'near', '{"deadline_ms":5}'],
    ['the neighbour is not known to be a node', 'old', '{"caller":["services"]}'],
    ['it is written with escapes', 'old', '{"\\u0063aller":["services"]}'],
    ['it is written with blanks', 'old', '{"caller" : ["services"]}'],
    ['another cluster speaks for a client of this one', 'far', '{"caller":["services","apac"]}'],
    ['another cluster says it is this one', 'far', '{"caller":["services"]}', 'apac'],
    ['it stands in the report of a trace', 'near', '{"trace_hops":[{"caller":["services"]}]}'],
    ['it is no name', 'near', '{"caller":[7]}'],
    ['the metadata are no JSON', 'near', '{"caller":["services"'],
  ])('is not trusted if %s', (_, from, metadata, source) => {
    const caller = heard(from, metadata, source)
    expect(() => caller.credential).toThrow('cannot be verified')
    expect(() => caller.identity).toThrow('cannot be verified')
    expect([knownIdentity(caller), unprovedCluster(caller)]).toEqual([null, trust.clusterOf(from)])
    // Copying or logging a caller does not read its credential.
    expect(JSON.stringify({ ...caller })).not.toContain('credential')
  })

  it('is removed from a call that comes from an untrusted node', () => {
    const { metadata } = names.believed(
      'old',
      headers('{"a":1,"\\u0063aller":["x"],"caller":["y"]}'),
    )
    expect(metadata.text).toBe('{"a":1}')
    expect(names.believed('odd', headers('{"caller":["x"')).metadata.text).toBe('{}')
    const plain = headers('{"deadline_ms":5}')
    expect(names.believed('old', plain)).toBe(plain)
  })

  it('applies to all calls of a bundle, whatever each call claims', () => {
    const member = callerMemberIn(new RawJson('{"traces":[{"caller":["x"]}],"caller":["pages"]}'))
    expect(member).toBe(',"caller":["pages"]')
    const own = new RawJson('{"traceparent":"t","caller":["services"]}')
    expect(withCallerMember(own, member).text).toBe('{"traceparent":"t","caller":["pages"]}')
    expect(withCallerMember(own, '').text).toBe('{"traceparent":"t"}')
  })
})
