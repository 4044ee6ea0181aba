/** Tests Raft messages in the format that members of the Python implementation send and receive. */
import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { readPythonState } from '../../../src/coordination/server/default-group/stored-form.ts'
import {
  PythonTransport,
  type ReceivedMessage,
} from '../../../src/coordination/server/default-group/transport.ts'
import type { Outgoing, RaftAnswer } from '../../../src/coordination/server/raft/messages.ts'
import { createVirtualEnv } from '../../../src/core/base/index.ts'
import { scanFabricFrame } from '../../../src/core/wire/index.ts'
import { createTestRouter } from '../../support/message-router.ts'

const vector = (name: string) =>
  readFileSync(new URL(`../../vectors/raft/${name}`, import.meta.url), 'utf8')
const CLUSTER = 'raft-lab'

interface Recorded {
  readonly payload: {
    readonly message_id: string
    readonly payload: {
      readonly kind: string
      readonly rpc_kind: string
      readonly sender_id: string
      readonly target_id: string
    }
  }
}

const recorded = vector('frames.jsonl')
  .trim()
  .split('\n')
  .map((text) => ({ text, frame: JSON.parse(text) as Recorded }))

/** Starts a node that is linked only to the given nodes. */
function startNode(nodeId: string, linked: readonly string[], members: readonly string[] = linked) {
  const env = createVirtualEnv({ seed: nodeId })
  const { router, sent } = createTestRouter({
    ...{
      env,
      nodeId,
      clusterId: CLUSTER,
      isConnected: (id) => linked.includes(id),
      isVersioned: () => false,
    },
    nextHop: (_target, visited) => linked.find((id) => !visited.includes(id)),
  })
  const exchange = new PythonTransport({
    env,
    nodeId,
    router,
    others: members,
    idOf: (url) => url,
    clusterOf: () => CLUSTER,
  })
  return {
    sent,
    send: (message: Outgoing) => exchange.send(message),
    receive(text: string): ReceivedMessage | undefined {
      const result = scanFabricFrame(text, 0)
      if ('rejected' in result || !router.receive('', result.scan.message, result.scan))
        return undefined
      return exchange.receive(result.scan.message, result.scan)
    },
  }
}

/** Masks the parts that differ in every message. */
const comparable = (text: string) =>
  text
    .replaceAll(/raft_[0-9a-f]{16}/g, 'ID')
    .replace(/"timestamp":[\d.]+}}$/, '')
    .replace(',"success":true},"term":null', '},"term":null')

describe('a recorded Raft message', () => {
  it.each(recorded)(
    'is parsed and written back unchanged: $frame.payload.payload.rpc_kind $frame.payload.payload.kind',
    ({ frame, text }) => {
      const { kind, sender_id: sender, target_id: target } = frame.payload.payload
      const other = startNode(target, [sender])
      const node = startNode(sender, [target])
      if (kind === 'raft-rpc-request') {
        const { request } = (other.receive(text) as ReceivedMessage).body
        node.send({ to: target, ticket: 7, ...(request && { request }) })
        const [{ text: written = '' } = {}] = node.sent
        expect(comparable(written)).toBe(comparable(text))
        const { message_id: id, headers, payload } = JSON.parse(written).payload
        expect(id).toMatch(/^raft_[0-9a-f]{16}$/)
        expect([headers.correlation_id, payload.request_id]).toEqual([id, id])
        return
      }
      // A response belongs to the request with the same id.
      const question = recorded.find(
        ({ frame: { payload } }) =>
          payload.payload.kind === 'raft-rpc-request' &&
          payload.payload.rpc_kind === frame.payload.payload.rpc_kind,
      )
      const asked = JSON.parse(question?.text ?? '')
      const ask = JSON.stringify({
        ...asked,
        payload: {
          ...asked.payload,
          payload: {
            ...asked.payload.payload,
            sender_id: target,
            target_id: sender,
            payload: { ...asked.payload.payload.payload, leader_id: target, candidate_id: target },
          },
        },
      })
      const { ticket } = (node.receive(ask) as ReceivedMessage).body
      const { payload: fields } = JSON.parse(text).payload.payload
      const rpc = frame.payload.payload.rpc_kind as
        | 'request_vote'
        | 'append_entries'
        | 'install_snapshot'
      const answers: Readonly<Record<typeof rpc, RaftAnswer>> = {
        request_vote: { kind: 'request_vote', term: fields.term, granted: fields.vote_granted },
        append_entries: {
          ...{
            kind: 'append_entries',
            term: fields.term,
            success: fields.success,
            matchIndex: fields.match_index,
          },
          ...{ conflictIndex: fields.conflict_index, conflictTerm: fields.conflict_term },
        },
        install_snapshot: { kind: 'install_snapshot', term: fields.term, success: true },
      }
      node.send({ to: target, ticket, answer: answers[rpc] })
      expect(comparable(node.sent[0]?.text ?? '')).toBe(comparable(text))
      expect(JSON.parse(node.sent[0]?.text ?? '').payload.message_id).toBe(asked.payload.message_id)
    },
  )

  it('carries a snapshot as base64', () => {
    const node = startNode('ws://a:1', ['ws://b:1'])
    const snapshot = {
      term: 1,
      lastIncludedIndex: 5,
      lastIncludedTerm: 1,
      members: undefined,
      data: 'hello',
      offset: 0,
      done: true,
    } as const
    node.send({ to: 'ws://b:1', ticket: 1, request: { kind: 'install_snapshot', ...snapshot } })
    expect(JSON.parse(node.sent[0]?.text ?? '').payload.payload.payload).toMatchObject({
      data: 'aGVsbG8=',
      offset: 0,
      done: true,
    })
  })

  it('reaches a member without a direct link through a node that has one, and never loops', () => {
    const request = {
      kind: 'request_vote',
      term: 1,
      lastLogIndex: 0,
      lastLogTerm: 0,
      isHandover: false,
    } as const
    const [a, b, c] = ['ws://a:1', 'ws://b:1', 'ws://c:1'] as const
    const first = startNode(a, [b], [b, c])
    first.send({ to: c, ticket: 1, request })
    const [{ text = '', to } = {}] = first.sent
    expect(to).toBe(b)
    const between = startNode(b, [a, c])
    expect(between.receive(text)).toBeUndefined()
    const [{ text: passed = '', to: next } = {}] = between.sent
    expect(next).toBe(c)
    expect(JSON.parse(passed).payload.headers.routing_path).toEqual([a, b])
    const last = startNode(c, [b], [a, b])
    const received = last.receive(passed)
    expect(received).toMatchObject({ from: a, body: { request } })
    // The response returns along the same route.
    last.send({
      to: a,
      ticket: received?.body.ticket ?? 0,
      answer: { kind: 'request_vote', term: 1, granted: true },
    })
    between.receive(last.sent[0]?.text ?? '')
    expect(between.sent[1]?.to).toBe(a)
    expect(first.receive(between.sent[1]?.text ?? '')).toMatchObject({
      from: c,
      body: { ticket: 1, answer: { granted: true } },
    })

    between.receive(passed)
    const path = ['ws://1:1', 'ws://2:1', 'ws://3:1', 'ws://4:1', 'ws://5:1', 'ws://6:1']
    between.receive(
      text.replace('"routing_path":["ws://a:1"]', `"routing_path":${JSON.stringify(path)}`),
    )
    expect(between.sent).toHaveLength(2)
  })

  it('gets no answer if a field is missing or invalid, or if it claims to come from another member', () => {
    const [{ frame, text }] = recorded as [(typeof recorded)[number]]
    const { sender_id: sender, target_id: target } = frame.payload.payload
    const node = startNode(target, [sender])
    expect(node.receive(text)).toBeDefined()
    const wrong = [
      ['"request_vote"', '"pre_vote"'],
      ['"last_log_term":0', '"last_log_term":-1'],
      ['"last_log_index":0,', ''],
      [`"candidate_id":"${sender}"`, `"candidate_id":"${target}"`],
      [`"sender_id":"${sender}"`, '"sender_id":"ws://127.0.0.1:9"'],
    ]
    for (const [from = '', to = ''] of wrong)
      expect(node.receive(text.replace(from, to)), to).toBeUndefined()
    expect(node.sent).toEqual([])
  })
})

describe('the stored state of a Python member', () => {
  it('is read with numbers as they were written', () => {
    const { entries, term, votedFor } = readPythonState(vector('persistent_state.json'))
    expect([term, votedFor, entries.length]).toEqual([2, null, 17])
    expect(entries[2]?.command).toContain('"value": 2.0')
    expect(entries[9]?.command).toContain('9007199254740993')
  })
})
