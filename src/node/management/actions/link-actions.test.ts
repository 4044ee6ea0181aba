import { describe, expect, it } from 'vitest'
import { triedActions } from '../../../../test/support/tried-actions.ts'
import { createVirtualEnv } from '../../../core/base/index.ts'
import type { NodeRow } from '../../../core/wire/index.ts'
import { linkActions } from './link-actions.ts'
import type { NodeControl } from './node-control.ts'

const OAK = 'ws://oak:1'
const ELM = 'ws://elm:1'
const ASH = 'ws://ash:1'

/** Node oak, linked with elm. */
function oak(linked: readonly string[] = [ELM]) {
  const env = createVirtualEnv({ seed: 1 })
  const links = new Set(linked)
  const calls: string[] = []
  const rows = ['oak', 'elm', 'ash'].map((name) => ({ node_id: `ws://${name}:1`, name }) as NodeRow)
  const fabric = {
    isDetached: false,
    detach() {
      fabric.isDetached = true
    },
    attach() {
      fabric.isDetached = false
    },
    catalog: {
      entriesOf: () => [{}, {}, {}],
      each(visit: () => void, isWanted: (id: string) => boolean) {
        if (isWanted(ELM)) for (let entry = 0; entry <= calls.length; entry++) visit()
      },
    },
    announcer: { announceAgain: () => 3 },
    sync: { barrier: async () => void calls.push('synced') },
    dialing: {
      async dial(nodeId: string) {
        if (nodeId !== ASH) return { kind: 'failed', error: 'nobody answers' }
        links.add(nodeId)
        return { kind: 'linked', nodeId }
      },
    },
    peers: {
      resolve: (url: string) => url,
      sender: {
        connected: () => links.keys(),
        isConnected: (id: string) => links.has(id),
        bufferedBytes: () => 7,
      },
      disconnect: (id: string, why: string) => void (links.delete(id) && calls.push(why)),
    },
  }
  const control = {
    running: { fabric, nodeId: OAK, host: { env } },
    nodes: { rows: () => rows, row: (id: string) => rows.find((row) => row.node_id === id) },
    monitoringUrl: () => 'http://oak:2',
  } as unknown as NodeControl
  return { action: triedActions(linkActions, control), calls, env, fabric, links }
}

describe('a node', () => {
  it('is detached, and says where it can be attached', async () => {
    const { action, fabric } = oak()
    expect(await action('detach').preview()).toContain('closes its links to 1 node')
    expect(await action('detach').run()).toMatchObject({
      status: 'accepted',
      undo: { action: 'attach', url: 'http://oak:2' },
    })
    expect(fabric.isDetached).toBe(true)
    expect(await action('detach').run()).toMatchObject({ status: 'unchanged' })
    for (const step of ['preview', 'run'] as const)
      await expect(action('dial')[step]({ url: 'ash' })).rejects.toThrow('attach it first')
    await action('attach').run()
    expect(fabric.isDetached).toBe(false)
    expect(await action('attach').run()).toMatchObject({ status: 'unchanged' })
  })

  it('dials a node by name or address, and says why it cannot', async () => {
    const { action } = oak()
    expect(await action('dial').run({ url: 'ash' })).toMatchObject({
      details: { node_id: ASH, links: 2 },
      undo: { action: 'disconnect', input: { peer: ASH } },
    })
    expect(await action('dial').run({ url: ELM })).toMatchObject({ status: 'unchanged' })
    for (const [url, why] of [
      ['ws://beech:1', 'ws://beech:1: nobody answers'],
      ['wss://beech:443', 'wss://beech:443: nobody answers'],
      ['oak', 'oak is this node itself'],
      ['beech', 'beech is neither a known node'],
      ['http://beech:1', 'nor an address such as ws://'],
      ['ws://beech', 'nor an address such as ws://'],
    ])
      await expect(action('dial').run({ url })).rejects.toThrow(why)
  })

  it('closes a link, but its only one with force alone', async () => {
    const { action, calls, links } = oak([ELM, ASH])
    expect(await action('disconnect').preview({ peer: 'ash' })).toBe(
      'oak closes its link to ash with 7 unsent bytes, and keeps 1 other',
    )
    expect(await action('disconnect').run({ peer: 'ash' })).toMatchObject({
      details: { links: 1 },
      undo: { action: 'dial', input: { url: ASH } },
    })
    await expect(action('disconnect').run({ peer: 'ash' })).rejects.toThrow('there is no link')
    await expect(action('disconnect').run({ peer: 'elm' })).rejects.toMatchObject({
      code: 'force_needed',
    })
    await action('disconnect').run({ peer: 'elm' }, true)
    expect([links.size, calls.length]).toEqual([0, 2])
    await expect(action('disconnect').run({ peer: 'elm' })).rejects.toThrow('nor to any other node')
  })

  it('announces all again, and fetches what it has missed', async () => {
    const { action } = oak()
    expect(await action('refresh-catalog').preview()).toBe(
      'oak announces 3 things again, and asks 1 node for theirs',
    )
    expect(await action('refresh-catalog').run()).toMatchObject({
      details: { announced: 3, known_before: 1, known: 2 },
    })
  })
})
