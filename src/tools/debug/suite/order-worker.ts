/**
 * Lists or runs tests with the files in a given order, all in one process. This script exists
 * because Vitest can only control the order of files through its programmatic API.
 *
 *     node order-worker.ts '{"files":[…],"runnerArgs":[…],"mode":"list","output":"out.json"}'
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { TestModule, TestSpecification } from 'vitest/node'
import { testIdOf } from './test-id.ts'
import { vitestFolder } from './vitest.ts'

export interface OrderTask {
  readonly files: readonly string[]
  readonly runnerArgs: readonly string[]
  readonly mode: 'list' | 'run'
  /** If set, the tests within each file are also shuffled with this seed. */
  readonly seed?: number
  readonly output: string
}

export interface OrderAnswer {
  /**
   * The tests, in the order of their files. A test that was only listed has the state `pending`.
   */
  readonly tests: readonly { readonly id: string; readonly state: string }[]
  /** The files that could not be loaded, each with its error. */
  readonly broken: readonly string[]
}

const task = JSON.parse(process.argv[2] ?? '') as OrderTask
const positionOf = (file: string): number => task.files.findIndex((wanted) => file.endsWith(wanted))

class GivenOrder {
  shard(files: TestSpecification[]): TestSpecification[] {
    return files
  }

  sort(files: TestSpecification[]): TestSpecification[] {
    return files.toSorted((a, b) => positionOf(a.moduleId) - positionOf(b.moduleId))
  }
}

const { createVitest, parseCLI } = (await import(
  pathToFileURL(join(vitestFolder(), 'dist/node.js')).href
)) as typeof import('vitest/node')
const { options } = parseCLI(['vitest', 'run', ...task.runnerArgs])
const vitest = await createVitest('test', {
  ...options,
  watch: false,
  maxWorkers: 1,
  isolate: false,
  sequence: {
    sequencer: GivenOrder as never,
    ...(task.seed !== undefined && { shuffle: { files: false, tests: true }, seed: task.seed }),
  },
})
try {
  const files = [...task.files]
  const { testModules } =
    task.mode === 'list'
      ? await vitest.collect(files, { staticParse: false })
      : await vitest.start(files)
  writeFileSync(task.output, JSON.stringify(answerOf(testModules)))
} finally {
  await vitest.close()
}

function answerOf(modules: readonly TestModule[]): OrderAnswer {
  const sorted = modules.toSorted((a, b) => positionOf(a.moduleId) - positionOf(b.moduleId))
  return {
    tests: sorted.flatMap((module) =>
      [...module.children.allTests()].map((test) => {
        const names = [test.name]
        for (let at = test.parent; at.type === 'suite'; at = at.parent) names.unshift(at.name)
        return { id: testIdOf(module.moduleId, names), state: test.result().state }
      }),
    ),
    broken: sorted.flatMap((module) =>
      module.errors().map(({ message }) => `${testIdOf(module.moduleId, [])}: ${message}`),
    ),
  }
}
