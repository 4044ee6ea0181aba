/** The doctor reports work that nobody does, and is silent about work that waits on purpose. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { createTestFabric } from '../../../src/testing.ts'

async function setUp() {
  const settings = {
    enableDefaultQueue: true,
    queuePreset: 'reliable',
  } as const
  const fabric = await createTestFabric({ nodes: 1, seed: 1, settings, monitored: true })
  onTestFinished(() => fabric.close())
  const problemsAfter = async (seconds: number) => {
    await fabric.advance(seconds * 1000)
    return fabric
      .problems(0)
      .filter(({ severity }) => severity !== 'info')
      .map(({ code }) => code)
  }
  return { problemsAfter, fabric, node: fabric.node(0) }
}

describe('the doctor', () => {
  it('reports runs whose worker has stopped normally', async () => {
    const { problemsAfter, fabric, node } = await setUp()
    const worker = node.workflow('import', () => 'done')
    await fabric.settle(worker.ready)
    await fabric.settle((await fabric.settle(node.workflows.start('import', null))).result())
    await fabric.settle(worker.stop())
    await fabric.advance(30_000)
    await fabric.settle(node.workflows.start('import', null))
    expect(await problemsAfter(90)).toEqual(['queue_unattended'])
    expect(fabric.problems(0)[0]?.summary).toMatch(
      /^Workflow 'import' has had no worker .* 1 run waits/,
    )
  })

  it('waits for the consumer of a queue that declares its interval', async () => {
    const { problemsAfter, fabric, node } = await setUp()
    await fabric.settle(node.declareQueue('nightly', { consumerIntervalSeconds: 600 }))
    await fabric.settle(node.send('nightly', 1))
    expect(await problemsAfter(640)).toEqual([])
    expect(await problemsAfter(60)).toEqual(['queue_unattended'])
  })

  it('reports waiting messages, until long waits have proved to be a habit', async () => {
    const { problemsAfter, fabric, node } = await setUp()
    await fabric.settle(node.declareQueue('mails'))
    const reported: string[][] = []
    for (let round = 0; round < 3; round++) {
      await fabric.settle(node.send('mails', round))
      reported.push(await problemsAfter(300))
      await fabric.settle(node.call('queue_purge', 'mails'))
      await problemsAfter(120)
    }
    expect(reported).toEqual([['queue_unattended'], ['queue_unattended'], []])
    await fabric.settle(node.send('mails', 3))
    expect(await problemsAfter(500)).toEqual(['queue_unattended'])
  })

  it('reports a hook that keeps throwing, until it returns', async () => {
    const { problemsAfter, fabric, node } = await setUp()
    await fabric.settle(node.declareQueue('mails', { maxRetries: 0 }))
    let isBroken = true
    node.consume('mails', () => Promise.reject(new Error('no server')), {
      onFailed: () => isBroken && Promise.reject(new Error('no table')),
      onError() {},
    })
    await fabric.settle(node.submit('mails', 1))
    expect(await problemsAfter(45)).toEqual([])
    expect(await problemsAfter(45)).toEqual(['failure_hook_failing'])
    isBroken = false
    expect(await problemsAfter(90)).toEqual([])
  })

  it('raises no error rate for runs that wait for a queue, and ends with those runs', async () => {
    const { problemsAfter, fabric, node } = await setUp()
    await fabric.settle(node.workflow('order', (run) => run.job('print', 'pages', 7)).ready)
    const starts = Array.from({ length: 20 }, () => node.workflows.start('order', null))
    const runs = await fabric.settle(Promise.all(starts))
    expect(await problemsAfter(120)).toEqual(['runs_need_queue'])
    expect(node.diagnosis().alerts).toEqual([])
    await fabric.settle(Promise.all(runs.map((run) => run.cancel())))
    await problemsAfter(11)
    expect(node.diagnosis()).not.toHaveProperty('blocked_runs')
  })
})
