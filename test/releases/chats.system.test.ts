/** The chats of release 0.6.0 behave as they did, and their answers outlast an upgrade. */
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import path from 'node:path'
import { isToolUIPart, tool } from 'ai'
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { serveChat } from '../../src/ai.ts'
import { connect, createNode } from '../../src/index.ts'
import { asJson, memoryStore, openPage, QUIET, textsOf } from '../integrations/ai/chat-site.ts'
import { crashingSite } from '../integrations/ai/crashing-site.ts'
import { type Reply, startProvider } from '../integrations/ai/mock-provider.ts'
import { serve } from '../support/http-server.ts'
import { buildRelease } from './releases.ts'

const release = buildRelease('0.6.0')
const TODAY = { createNode, serveChat }
const DONE: Reply = { blocks: [{ text: 'Done.' }] }
const DOWN: Reply = { status: 500 }
const use = (...names: string[]): Reply => ({
  blocks: names.map((name) => ({ tool: name, input: {} })),
})

/** This application chooses other options after each error, as one with a spare key does. */
async function eventsOn(library: typeof TODAY, replies: Reply[]) {
  const { model, requests } = (await startProvider())('chat', replies)
  const node = await library.createNode({ ...QUIET, defaults: '0.6' })
  onTestFinished(() => node.stop())
  const events: string[] = []
  const note = (event: string) => () => void events.push(event)
  library.serveChat(node, {
    store: memoryStore(),
    modelSteps: { retries: 2, retryDelayMs: 1 },
    answer: () => ({
      model,
      instructions: `options ${events.push('open')}`,
      tools: { find: tool({ inputSchema: z.object({}), execute: note('tool') }) },
      onStepError: note('step error'),
      onError: note('error'),
      onAbort: note('abort'),
      onEnd: note('end'),
    }),
  })
  const { host, server } = await serve(createServer())
  const authenticate = () => ({ id: 'ada', call: ['chat.*'], jobs: ['workflow.chat'] })
  node.attach(server, { authenticate })
  await node.start()
  await using client = await connect({ url: `ws://${host}/mpreg`, authToken: 'ada' })
  const page = await openPage(client, 'first')
  await page.sendMessage({ text: 'Where?' })
  return { events, used: JSON.stringify(requests).match(/options \d+/g), status: page.status }
}

it.each<[string, Reply[]]>([
  ['a failed first call', [DOWN, DONE]],
  ['failures after a tool', [use('find'), DOWN, { ...DONE, fault: 'error' }, DONE]],
  ['a wait that the provider names', [{ status: 429, headers: { 'retry-after': '1' } }, DONE]],
  ['a lasting outage', [use('find'), DOWN, DOWN, DOWN]],
  ['a refusal', [{ status: 401 }]],
])('reports each error and chooses the options again, through %s', async (_, replies) => {
  const older = {
    ...(await import(release.module('index.js'))),
    ...(await import(release.module('ai.js'))),
  }
  const expected = await eventsOn(older, replies)
  expect(expected.events).toContain('error')
  expect(await eventsOn(TODAY, replies)).toEqual(expected)
})

describe.each([
  ['an upgrade', release, undefined],
  ['a rollback', undefined, release],
])('an answer that %s interrupts', (_, before, after) => {
  it.each([
    ['a question', ['report', 'wait']],
    ['an approval', ['pay', 'ship']],
  ])('goes on after %s, and repeats no finished tool', async (beginning, tools) => {
    const { folder, port, requests, start } = await crashingSite([use(...tools), DONE])
    const kill = await start(before)
    await using client = await connect({ url: `ws://127.0.0.1:${port}/mpreg`, authToken: 'ada' })
    const page = await openPage(client, 'first')
    const calls = () => page.lastMessage?.parts.filter(isToolUIPart) ?? []
    let sent = page.sendMessage({ text: 'Go.' })
    if (beginning === 'an approval') {
      await sent
      for (const { approval } of calls())
        await page.addToolApprovalResponse({ id: approval?.id ?? '', approved: true })
      sent = page.sendMessage()
    }
    await expect.poll(() => calls()[0]?.state).toBe('output-available')
    await kill()
    writeFileSync(path.join(folder, 'go'), '')
    await start(after)
    await sent
    expect([textsOf(page.messages), requests.length]).toEqual([['Go.', 'Done.'], 2])
    expect(readFileSync(path.join(folder, 'tools'), 'utf8')).toBe(`${tools.join(' ')} ${tools[1]} `)
    expect((await openPage(client, 'first')).messages).toEqual(asJson(page.messages))
  })
})
