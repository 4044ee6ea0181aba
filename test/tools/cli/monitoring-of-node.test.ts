/**
 * Tests commands that query the monitoring service when they are given only the URL of the node
 * itself.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { createNode, type Node } from '../../../src/node/app/index.ts'
import { endLeftovers, mpreg } from '../../support/run-mpreg.ts'

let node: Node
let bare: Node

beforeAll(async () => {
  node = await createNode({ port: 0, logLevel: 'CRITICAL' })
  bare = await createNode({ port: 0, monitoringEnabled: false, logLevel: 'CRITICAL' })
  bare.register('a.price', () => 1)
  await Promise.all([node.start(), bare.start()])
})

afterAll(async () => {
  endLeftovers()
  await Promise.all([node?.stop(), bare?.stop()])
})

/**
 * Returns the nodes that `mpreg doctor` examines. Its findings are ignored because they depend on
 * how busy this machine is.
 */
async function examined(
  words: readonly string[],
  env?: Record<string, string>,
): Promise<readonly string[]> {
  const { stdout } = await mpreg(['doctor', '--format', 'json', ...words], env)
  const { nodes, unreachable } = JSON.parse(stdout) as {
    nodes: { node_id: string }[]
    unreachable: unknown[]
  }
  expect(unreachable).toEqual([])
  return nodes.map(({ node_id }) => node_id)
}

describe('with only MPREG_URL set', () => {
  it('the node reports the URL of its monitoring service', async () => {
    expect(await examined([], { MPREG_URL: node.url })).toEqual([node.url])
    expect(await mpreg(['monitor', 'health'], { MPREG_URL: node.url })).toMatchObject({
      code: 0,
      stderr: '',
    })
  })

  it('a node that has no monitoring or is unreachable is reported, with advice', async () => {
    const without = await mpreg(['doctor'], { MPREG_URL: bare.url })
    expect(without).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('Name the service with --url'),
    })
    expect(without.stderr).toMatch(
      /which knows the nodes ws:.* and the functions .*price.*, reports no monitoring address/,
    )
    const gone = await mpreg(['doctor'], { MPREG_URL: 'ws://127.0.0.1:1' })
    expect(gone).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(
        /^Error: The node at MPREG_URL, ws:\/\/127\.0\.0\.1:1, cannot be asked/,
      ),
    })
  })

  it('--url also accepts the URL of the node itself', async () => {
    expect(await examined(['--url', node.url])).toEqual([node.url])
    expect(await mpreg(['monitor', 'dns', '--url', node.url])).toMatchObject({
      code: 0,
      stderr: '',
    })
    expect((await mpreg(['top', '--once', '--url', bare.url])).stderr).toContain(
      `Error: The node at ${bare.url}, of cluster`,
    )
  })

  it('an explicit --url takes precedence', async () => {
    expect(
      await examined(['--url', node.monitoringUrl ?? ''], { MPREG_URL: 'ws://127.0.0.1:1' }),
    ).toEqual([node.url])
  })
})

describe('the --url of the doctor', () => {
  it('may be a list with commas', async () => {
    expect(await examined(['--url', `${node.monitoringUrl},${node.url}`])).toEqual([node.url])
  })
})
