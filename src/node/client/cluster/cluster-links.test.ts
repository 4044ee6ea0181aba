import { describe, expect, it, vi } from 'vitest'
import { loggingEnv, scriptedNode, watch } from '../../../../test/support/scripted-client.ts'
import { createClusterLinks } from './cluster-links.ts'

const A = 'ws://a'

function setUp() {
  const { env } = loggingEnv()
  const node = scriptedNode()
  const onFailed = vi.fn()
  const links = createClusterLinks({
    clock: env.clock,
    dial: node.dial,
    options: { env },
    onFailed,
    onUndialable() {},
  })
  return { env, links, node, onFailed }
}

describe('a connection of a cluster client', () => {
  it('is closed a minute after its last use, which is no failure', async () => {
    const { env, links, node, onFailed } = setUp()
    await links.open(A)
    await env.advance(1_000)
    links.ready(A)
    for (const [ms, isOpen] of [
      [59_999, true],
      [1, false],
    ] as const) {
      await env.advance(ms)
      links.tidy(
        () => true,
        () => false,
      )
      expect([links.isOpen(A), node.link.isOpen]).toEqual([isOpen, isOpen])
    }
    expect(onFailed).not.toHaveBeenCalled()
  })

  it('stays open while it is kept or has requests, even if it is unwanted', async () => {
    const { links, node } = setUp()
    const client = await links.open(A)
    const sizeAfterTidying = (isKept: boolean) => {
      links.tidy(
        () => false,
        () => isKept,
      )
      return links.size
    }
    expect(sizeAfterTidying(true)).toBe(1)
    watch(client.call('f'))
    expect(sizeAfterTidying(false)).toBe(1)
    node.link.answer(1)
    expect(sizeAfterTidying(false)).toBe(0)
  })

  it('is closed if it opens after the client was closed', async () => {
    const { links } = setUp()
    const opening = links.open(A)
    await links.close()
    expect([(await opening).state, links.size]).toEqual(['closed', 0])
  })
})
