// The first import reads .env.test and .env, for the modules that your workflow imports.
import 'mpreg/env'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestFabric } from 'mpreg/testing'
import { contract } from './contract'
import { defineReport } from './report'

void test('a report adds up the words of its pages', async (t) => {
  const fabric = await createTestFabric({ nodes: 1, seed: 1, contract })
  t.after(() => fabric.close())
  const node = fabric.node(0)
  defineReport(node)

  // The fabric has virtual time, so the test does not wait for the pauses.
  const run = await fabric.settle(node.workflows.start('report', { pages: 3 }))
  assert.equal(await fabric.settle(run.result()), 'The report has 600 words.')
})
