/** Compiles the edited tests that make assertions about types, which Vitest does not check. */
import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { API } from 'typescript/unstable/sync'
import type { Edit } from './edits.ts'
import type { Result } from './results-reporter.ts'

export function compileTypeTests(copy: string, edits: readonly Edit[]): Result[] {
  const assertsTypes = (file: string) =>
    /expectTypeOf|@ts-expect-error/.test(readFileSync(path.join(copy, file), 'utf8'))
  const files = edits
    .map(({ file }) => file)
    .filter((file) => file.endsWith('.ts') && assertsTypes(file))
  if (files.length === 0) return []
  const config = path.join(copy, 'tsconfig.released.json')
  const include = ['src/**/*.d.ts', 'test/**/*.d.ts']
  writeFileSync(config, JSON.stringify({ extends: './tsconfig.json', files, include }))
  const api = new API({ cwd: copy })
  try {
    const program = api.updateSnapshot({ openProjects: [config] }).getProject(config)?.program
    if (program === undefined) throw new Error(`The compiler cannot open ${config}.`)
    return files.map((file) => {
      const source = readFileSync(path.join(copy, file), 'utf8')
      const details = program
        .getSemanticDiagnostics(path.join(copy, file))
        .map(({ pos, text }) => `line ${source.slice(0, pos).split('\n').length}: ${text}`)
        .join('\n')
      return { test: `${file} > compiles`, state: details === '' ? 'passed' : 'failed', details }
    })
  } finally {
    api.close()
  }
}
