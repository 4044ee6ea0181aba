import path from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { freePorts } from '../../src/tools/testing/index.ts'
import { endLeftovers, startProgram } from '../support/run-mpreg.ts'

afterAll(() => endLeftovers())

it('the three-node example loses no call and no setting when nodes are killed twice', async () => {
  const ports = (await freePorts(3)).map(String)

  const example = startProgram(path.join(root, 'examples', 'three-nodes.ts'), ports)

  const { code, stderr, stdout } = await example.finished
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  const [victim] = stdout.split(' ')
  expect(stdout.trim().split('\n')).toEqual([
    `${victim} answers, and shop/limit is 100`,
    `${victim} is killed under 100 calls, and none fails`,
    expect.stringMatching(`^(?!${victim})\\w+ answers$`),
    'two nodes are a majority, and set shop/limit to 200',
    expect.stringMatching(`^${victim} is back, \\w+ is killed, and shop/limit is 200$`),
  ])
})
