import { describe, expect, it } from 'vitest'
import { createVirtualEnv } from '../base/index.ts'
import type { BacklogAnswer, BacklogRequest, Message, Subscription } from '../wire/index.ts'
import { SharedBacklog } from './shared-backlog.ts'

const subscription: Subscription = {
  subscriptionId: 's',
  patterns: [{ pattern: 'news.#', exact: false }],
  subscriber: 'c',
  createdAt: 0,
  getBacklog: true,
  backlogSeconds: 60,
}

function message(messageId: string, payload = ''): Message {
  const known = { topic: 'news.today', timestamp: 1, publisher: 'p' }
  const text = JSON.stringify({ ...known, payload, message_id: messageId, headers: {} })
  return { ...known, messageId, text }
}

/**
 * Creates a node that knows two nodes of its own cluster, `near` and `close`, and one node of
 * another cluster, `far`.
 */
function createNode(kept: readonly Message[] = []) {
  const env = createVirtualEnv({ seed: 1 })
  const sent: { readonly to: string; readonly payload: BacklogRequest & BacklogAnswer }[] = []
  const backlog = new SharedBacklog({
    env,
    foundCharactersMax: 1_000,
    exchange: { keptFor: () => [...kept], lacks: () => ({ dropped: [], hasRestarted: false }) },
    members: () => ['near', 'close'],
    checkedNodes: () => ['close'],
    retentionSeconds: 3_600,
    nodes: () => ['near', 'close'],
    isOfCluster: (id) => id !== 'far',
    send(to, frame) {
      sent.push({ to, ...JSON.parse(frame.text) })
      return true
    },
  })
  return { backlog, env, sent }
}

describe('the backlog of other nodes', () => {
  it('is shared only with nodes of the same cluster', () => {
    const { backlog, sent } = createNode([message('1')])
    const question = { id: 'q', patterns: subscription.patterns, seconds: 60 }
    backlog.receive('far', question)
    expect(sent).toEqual([])
    backlog.receive('near', question)
    expect(sent).toMatchObject([{ to: 'near', payload: { messages: [message('1').text] } }])
  })

  it('is returned as soon as all nodes have answered, even if an answer is malformed', async () => {
    const { backlog, sent } = createNode()
    const answer = backlog.ask(subscription)
    const id = sent[0]?.payload.id
    backlog.receive('near', { id, messages: [message('1').text] })
    backlog.receive('close', { id, messages: [message('1').text, message('2').text, '{'] })
    expect((await answer)?.messages.map(({ messageId }) => messageId)).toEqual(['1', '2'])
  })

  it('names the newest message that did not fit into an answer', () => {
    const { backlog, sent } = createNode(
      ['1', '2', '3'].map((id) => message(id, 'x'.repeat(1.5e6))),
    )
    for (const node of ['near', 'close'])
      backlog.receive(node, { id: 'q', patterns: subscription.patterns, seconds: 60 })
    expect(sent.map(({ payload }) => payload.losses?.dropped)).toEqual([['2'], ['2']])
  })

  it('has unknown losses if a node does not state them, or its answer finds no room', async () => {
    const { backlog, sent } = createNode()
    const answer = backlog.ask(subscription)
    const id = sent[0]?.payload.id
    const losses = { instance: 'i', dropped: [], lost_node: false }
    backlog.receive('near', { id, messages: [] })
    backlog.receive('close', { id, messages: [message('1', 'x'.repeat(1_000)).text], losses })
    expect((await answer)?.losses).toEqual([undefined, undefined])
  })

  it('uses limited memory, however many subscriptions request it at once', async () => {
    const { backlog, sent } = createNode()
    const large = message('1', 'x'.repeat(200)).text
    const answers = Array.from({ length: 4 }, () => backlog.ask(subscription))
    const ids = sent.filter(({ to }) => to === 'near').map(({ payload }) => payload.id)
    for (const id of ids) backlog.receive('near', { id, messages: [large] })
    for (const id of ids) backlog.receive('close', { id, messages: [] })
    const counts = (await Promise.all(answers)).map((answer) => answer?.messages.length)
    expect(counts).toEqual([1, 1, 1, 0])
    // Capacity is available again.
    const next = backlog.ask(subscription)
    const id = sent.at(-1)?.payload.id
    backlog.receive('near', { id, messages: [large] })
    backlog.receive('close', { id, messages: [] })
    expect((await next)?.messages).toHaveLength(1)
  })
})
