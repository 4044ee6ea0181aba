/** Bundles a program as an application would for browsers. */
import path from 'node:path'
import { gzipSync } from 'node:zlib'
import { rolldown } from 'rolldown'
import { expect } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'

const ENTRY = path.join(root, 'entry.js')

/**
 * @param source A module in the root of the project. `mpreg/NAME` stands for the sources.
 * @param external The packages that stay outside the bundle.
 */
export async function browserBundle(source: string, external: string[] = []) {
  const plugin = {
    name: 'entry',
    resolveId(id: string) {
      if (!id.startsWith('mpreg/')) return id === ENTRY ? id : null
      const name = id.slice('mpreg/'.length).replace('/', '-')
      return { id: path.join(root, 'src', `${name}.ts`), moduleSideEffects: false }
    },
    load: (id: string) => (id === ENTRY ? source : null),
  }
  const build = await rolldown({
    input: ENTRY,
    platform: 'browser',
    external,
    checks: { moduleLevelDirective: false },
    plugins: [plugin],
  })
  const { output } = await build.generate({ format: 'esm', minify: true })
  await build.close()
  expect(output).toHaveLength(1)
  const [{ code, dynamicImports, imports, moduleIds }] = output
  return {
    code,
    imports: [...imports, ...dynamicImports],
    /** The paths are relative to the root of the project, and have forward slashes. */
    files: moduleIds
      .filter((id) => id !== ENTRY)
      .map((id) => path.relative(root, id).replaceAll(path.sep, '/')),
    bytes: code.length,
    gzipBytes: gzipSync(code).length,
  }
}
