/** What a program is told when it starts, schedules or signals a workflow in the wrong way. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { z } from 'zod'
import { type Client, connect, createNode, defineContract } from '../../../src/index.ts'

const YEARLY = { cron: '0 0 1 1 *' }
const contract = defineContract({
  queues: { mails: z.string() },
  workflows: {
    order: { input: z.object({ no: z.number() }), signals: { paid: z.boolean() } },
    open: { input: z.null() },
    slow: { input: z.null(), signals: { no: z.number().refine(async (no) => no > 0) } },
  },
})

/** The client has no types, as in a JavaScript program. */
async function startClient() {
  const server = await createNode({ port: 0, logLevel: 'CRITICAL' })
  onTestFinished(() => server.stop())
  await server.start()
  const client = (await connect({ url: server.url, contract })) as unknown as Client
  onTestFinished(() => client.close())
  for (const name of ['order', 'open'])
    await client.workflow(name, (run) => run.waitFor('payed')).ready
  return { client }
}

describe('a schedule', () => {
  it('is refused if the contract refuses its input', async () => {
    const { client } = await startClient()
    await client.workflows.schedule('order', 'good', { ...YEARLY, input: { no: 1 } })
    await expect(
      client.workflows.schedule('order', 'bad', { ...YEARLY, input: { no: 'one' } }),
    ).rejects.toThrow('payload.no')
    await client.declareQueue('mails')
    await expect(
      client.queues.schedule('mails', 'worse', { ...YEARLY, payload: 1 }),
    ).rejects.toMatchObject({ code: 'schema_mismatch' })
    expect(await client.workflows.unschedule('order', 'bad')).toBe(false)
  })

  it('is refused with the options of a message', async () => {
    const { client } = await startClient()
    const options = { ...YEARLY, input: null, orderKey: 'a', topic: 'b' }
    await expect(client.workflows.schedule('open', 'yearly', options)).rejects.toThrow(
      "has no option 'orderKey'",
    )
  })

  it('of an unknown workflow is refused like a start', async () => {
    const { client } = await startClient()
    await expect(client.workflows.schedule('oder', 'yearly', YEARLY)).rejects.toMatchObject({
      code: 'workflow_not_found',
    })
    await expect(client.workflows.unschedule('oder', 'yearly')).rejects.toMatchObject({
      code: 'workflow_not_found',
      cause: { message: expect.stringContaining("did you mean 'order'?") },
    })
  })
})

it('startOrSignal waits for an asynchronous schema', async () => {
  const { client } = await startClient()
  await client.workflow('slow', (run) => run.waitFor('no')).ready
  const send = (value: number) =>
    client.workflows.startOrSignal('slow', null, { id: 'a', signal: 'no', value })
  await expect(send(-1)).rejects.toMatchObject({ code: 'schema_mismatch' })
  expect(await (await send(7)).result()).toBe(7)
})

describe('a signal that the contract does not declare', () => {
  it('is refused by signal', async () => {
    const { client } = await startClient()
    const run = await client.workflows.start('order', { no: 1 })
    await expect(run.signal('payed', 1)).rejects.toThrow(/'payed'.*'order'.*paid/)
  })

  it('is refused by startOrSignal, unless the workflow declares no signals', async () => {
    const { client } = await startClient()
    const options = { id: 'a', signal: 'payed', value: 1 }
    await expect(client.workflows.startOrSignal('order', { no: 1 }, options)).rejects.toMatchObject(
      {
        code: 'invalid_option',
        message: expect.stringMatching(/'payed'.*'order'.*paid/),
      },
    )
    expect(await (await client.workflows.startOrSignal('open', null, options)).result()).toBe(1)
  })
})

it.each([
  [{ cancellation: 'stop' }, /no option 'cancellation'; remove it.*force: true/],
  [{ cancellation: 'unwind' }, /no option 'cancellation'; remove it/],
  [{ exactTypes: true }, /no option 'exactTypes'; remove it/],
])('workflow refuses %j with the upgrade step', async (options, message) => {
  const { client } = await startClient()
  expect(() => client.workflow('other', () => 1, options as object)).toThrow(message)
})

describe('the error for an option of the keys', () => {
  it('names the option that a workflow needs for a fairKey', async () => {
    const { client } = await startClient()
    await client.declareQueue('workflow.open', { fairShare: false })
    const remedy = /workflow 'open'.*fairKey.*queue: { maxOpenPerKey/
    const key = { fairKey: 'acme' }
    await expect(client.workflows.start('open', null, key)).rejects.toThrow(remedy)
    await expect(client.workflows.schedule('open', 'a', { ...YEARLY, ...key })).rejects.toThrow(
      remedy,
    )
  })

  it('names the workflow, and the option as its program spells it', async () => {
    const { client } = await startClient()
    const worker = client.workflow('export', () => 1, { queue: { maxOpenPerKey: 0 }, onError() {} })
    await expect(worker.ready).rejects.toThrow(
      /workflow 'export': maxOpenPerKey must be a whole number from 1 .* null for no limit, got 0; correct/,
    )
  })
})
