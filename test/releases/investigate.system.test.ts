import { expect, it } from 'vitest'
import type * as present from '../../src/index.ts'
import { startNode } from '../support/nodes.ts'
import { mpreg } from '../support/run-mpreg.ts'
import { buildRelease } from './releases.ts'

it('says what to do when a node of release 0.5.0 is asked to investigate', async () => {
  const released: typeof present = await import(buildRelease('0.5.0').module('index.js'))
  const node = await startNode(released, { monitoringEnabled: true })
  const { stderr } = await mpreg(['investigate', '--url', node.url])
  expect(stderr).toMatch(/cannot investigate.*Ask a newer node/)
}, 300_000)
