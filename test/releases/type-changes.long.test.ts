/** Tries the comparison of types on two real releases, whose differences are known. */
import { expect, it, onTestFinished } from 'vitest'
import { CompiledProject } from './compiled-project.ts'
import { buildRelease } from './releases.ts'
import { entryPoints, typeBreaks } from './type-breaks.ts'

const KNOWN_BREAKS = [
  /ChatOptions\.answer\(turn\)\.writer is now required/,
  /\.workflow\(define\)\(run\)\.(event|sendEvent) is now required/,
  /\.(step|callWith)\(options\)\.limit can now be readonly StepLimit\[\]/,
  /RunContext\.sleep\(until\) can now be /,
  /\.(erase|events|workflows\.list) is now required/,
  /^postgres: connect\(\)\.\w+ is now required/,
  /FabricOf\.node\(\) was N, and is N & ServerMethods/,
  /\.heapBytes can now be undefined/,
]

it('finds the types of 0.6.0 that 0.7.0 broke, and no others', () => {
  const [old, later] = [buildRelease('0.6.0'), buildRelease('0.7.0')]
  const entries = entryPoints(old, (name) => `${later.folder}/dist/${name}.js`)
  const project = new CompiledProject(entries, {})
  onTestFinished(() => project.close())
  const { breaks } = typeBreaks(project, old, entries)
  expect(KNOWN_BREAKS.filter((known) => !breaks.some((one) => known.test(one)))).toEqual([])
  expect(breaks.filter((one) => !KNOWN_BREAKS.some((known) => known.test(one)))).toEqual([])
})
