/** Tests who can reach the runs of workflows: the application's users, and the command line. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/index.ts'
import { startSite } from '../../cluster/users/users-world.ts'
import { startQueueNode } from '../queue/start-queue-node.ts'
import { suspended } from './flows.ts'

describe('a token', () => {
  it('may use the limits of steps only if it may receive', async () => {
    const node = await startQueueNode('Ada', {
      authTokens: { sender: 's', worker: 'w' },
      tokenRights: { sender: { call: ['queue_job_submit'] }, worker: { call: ['queue_receive'] } },
    })
    onTestFinished(() => node.stop())
    await node.declareQueue('workflow.a')
    await using sender = await connect({ url: node.url, authToken: 's' })
    await using worker = await connect({ url: node.url, authToken: 'w' })
    const limit = { name: 'model', concurrency: 1 }
    const options = { steps: { limit }, onError() {} }
    worker.workflow(
      'a',
      (run) => Promise.all([run.step('a', () => 1), run.step('b', () => 2)]),
      options,
    )
    expect(await (await sender.workflows.start('a', null)).result()).toEqual([1, 2])
    await expect(sender.workflows.fork('a', 'b', { from: 'a' })).rejects.toMatchObject({
      code: 'forbidden',
    })
    await expect(sender.call('queue_limit', limit, {})).rejects.toMatchObject({ code: 'forbidden' })
    await expect(worker.call('queue_limit', limit, {})).rejects.toThrow('request must be')
    await expect(worker.call('queue_limit_resume', 'a')).rejects.toMatchObject({
      code: 'forbidden',
    })
    await expect(worker.call('queue_limit', {}, {})).rejects.toThrow("'name' of limit must be")
  })
})

describe("one of the application's users", () => {
  it('follows only their own runs, and cannot signal, retry or read the steps of any', async () => {
    const { logIn, node } = await startSite()
    node.workflow('document', async (run) => [run.user?.id, await run.waitFor('approval')])
    const { id } = await node.workflows.start('document', null, { id: 'a', user: 'ada' })
    const ada = await logIn({ id: 'ada', submit: ['workflow.document'] })
    const bob = await logIn({ id: 'bob', jobs: ['workflow.document'] })
    const own = ada.workflows.get('document', id)
    await suspended(own)
    expect(await bob.workflows.get('document', id).status()).toMatchObject({ state: 'unknown' })

    const forbidden = { code: 'forbidden' }
    await expect(own.signal('approval', 'by myself')).rejects.toMatchObject(forbidden)
    await expect(own.cancel('now', { force: true })).rejects.toMatchObject(forbidden)
    const signal = { id: 'a', signal: 'approval', value: 'by myself' }
    await expect(ada.workflows.startOrSignal('document', null, signal)).rejects.toMatchObject(
      forbidden,
    )
    await expect(ada.workflows.fork('document', id, { from: 'approval' })).rejects.toMatchObject(
      forbidden,
    )
    for (const method of ['pauseSchedule', 'resumeSchedule', 'triggerSchedule'] as const)
      await expect(ada.workflows[method]('document', 'a')).rejects.toMatchObject(forbidden)
    await expect(own.retry()).rejects.toMatchObject(forbidden)
    await expect(ada.call('queue_job_history', own.queue, id)).rejects.toMatchObject(forbidden)
    const pause = { to: 'release', permit: 'a', pauseMs: 1_000 }
    await expect(ada.call('queue_limit', { name: 'model' }, pause)).rejects.toMatchObject(forbidden)
    await expect(ada.call('queue_limit_list')).rejects.toMatchObject(forbidden)
    await expect(bob.workflows.start('document', null)).rejects.toMatchObject(forbidden)
    expect((await ada.workflows.start('document', null, { id: 'a' })).isNew).toBe(false)

    await node.workflows.get('document', id).signal('approval', 'by the editor')
    expect(await own.result()).toEqual(['ada', 'by the editor'])
  })
})
