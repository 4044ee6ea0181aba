import {
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { root } from '../../scripts/bootstrap.mjs'
import { LIST_OF_GUIDES, SAMPLES_TEST } from '../../scripts/released-tests/file-users.ts'
import { git } from '../../scripts/released-tests/git.ts'
import {
  isHarmless,
  newFailures,
  parseJudgements,
  staleJudgements,
  withHarmless,
} from '../../scripts/released-tests/judgements.ts'
import { onlyAddsTests } from '../../scripts/released-tests/only-adds-tests.ts'
import { copyAsReleased, dropUneditedGuides } from '../../scripts/released-tests/released-copy.ts'
import { runVitest } from '../../scripts/released-tests/run-vitest.ts'
import { testedEdits, testsOf } from '../../scripts/released-tests/selection.ts'
import { compileTypeTests } from '../../scripts/released-tests/type-tests.ts'

/** Maps a file to its text, or to its released text and today's. `null` means that it is absent. */
type Files = Record<string, string | readonly [string | null, string | null]>

/** Commits the released files, and leaves today's in the work tree. */
function repositoryOf(files: Files) {
  const base = realpathSync(mkdtempSync(path.join(tmpdir(), 'mpreg-repository-')))
  onTestFinished(() => rmSync(base, { recursive: true }))
  const [cwd, copy] = [path.join(base, 'repository'), path.join(base, 'copy')]
  function write(side: 0 | 1): void {
    for (const [name, texts] of Object.entries({
      ...files,
      '.gitignore': 'node_modules',
    } as Files)) {
      const text = typeof texts === 'string' ? texts : texts[side]
      mkdirSync(path.join(cwd, name, '..'), { recursive: true })
      if (text === null) rmSync(path.join(cwd, name), { force: true })
      else writeFileSync(path.join(cwd, name), text)
    }
  }
  write(0)
  git(cwd, 'init', '--quiet')
  git(cwd, 'add', '--all')
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
  git(cwd, ...author, 'commit', '--quiet', '--no-gpg-sign', '--message=release')
  write(1)
  symlinkSync(path.join(root, 'node_modules'), path.join(cwd, 'node_modules'), 'junction')
  return { cwd, copy, edits: testedEdits(cwd, 'HEAD') }
}

const selected = (files: Files) => testsOf(repositoryOf(files).edits)
const EDITED = ['before\n', 'after\n'] as const
const page = (defaults: string, prose = '') => `${prose}\n\`\`\`ts\nrun('${defaults}')\n\`\`\`\n`

describe('the selection', () => {
  it('has the released tests that were edited, also in a file that they import', () => {
    expect(
      selected({
        'src/unit.test.ts': EDITED,
        'test/edited.test.ts': EDITED,
        'test/edited.long.test.ts': EDITED,
        'test/deleted.system.test.ts': ['before\n', null],
        'test/extended.test.ts': ["it('a')\n", "it('a')\nit('b')\n"],
        'test/added.test.ts': [null, 'after\n'],
        'test/promises.ts': ['start({\n})\n', "start({\n  defaults: '0.8',\n})\n"],
        'test/jobs/all.ts': "export * from '../promises.ts'\n",
        'test/jobs/importing.test.ts': "import { all } from './all.ts'\n",
        'test/tooling/lint.test.ts': EDITED,
        'test/releases/releases.ts': EDITED,
        'test/releases/upgrade.test.ts': "import { RELEASES } from './releases.ts'\n",
      }),
    ).toEqual([
      'src/unit.test.ts',
      'test/deleted.system.test.ts',
      'test/edited.test.ts',
      'test/jobs/importing.test.ts',
    ])
  })

  it.for([
    ['test/jobs/program.ts', "fork(join(import.meta.dirname, 'program.ts'))"],
    ['test/support/program.ts', "shell('node test/support/program.ts --quiet')"],
    ['test/jobs/programs/a.mjs', "fork(join(import.meta.dirname, 'programs', name))"],
    ['test/vectors/raft/a.json', `read(\`../vectors/raft/\${name}.json\`)`],
    ['examples/shop/web/page.js', "start('examples/shop')"],
  ] as const)('has the test that spawns or reads %s', ([file, source]) => {
    const files = {
      [file]: EDITED,
      'test/jobs/user.test.ts': source,
      'test/jobs/other.test.ts': '',
    }
    expect(selected(files)).toEqual(['test/jobs/user.test.ts'])
  })

  it.for([
    ["import { a, b } from 'x'\ndescribe('d', () => { it('new'); it('t', () => a({})) })", true],
    [
      "import { a } from 'x'\n// Why.\nfunction f() {}\ndescribe('d', () => { it('t', () => a({})) })",
      true,
    ],
    ["import { a } from 'x'\ndescribe('d', () => { it('t', () => a({ defaults })) })", false],
    ["import { a } from 'x'\ndescribe('d', () => { beforeEach(f); it('t', () => a({})) })", false],
    ["import { a } from 'x'\ndescribe('d', () => { function a() {} it('t', () => a({})) })", false],
    ["import { a } from 'x'\ndescribe('d', () => { it.skip('t', () => a({})) })", false],
    ["import { a } from 'y'\ndescribe('d', () => { it('t', () => a({})) })", false],
  ] as const)('tells new tests from other additions: %j', ([today, expected]) => {
    const released = "import { a } from 'x'\ndescribe('d', () => { it('t', () => a({})) })"
    expect(onlyAddsTests(released, today)).toBe(expected)
  })

  it('has the guides whose samples were edited or moved, and no others', () => {
    const listOf = (...names: string[]) => names.map((name) => `  'docs/${name}.md',\n`).join('')
    const { cwd, copy, edits } = repositoryOf({
      [LIST_OF_GUIDES]: listOf('edited', 'moved', 'reworded'),
      'docs/edited.md': [page('0.7'), page('0.8')],
      'docs/moved.md': [page('0.7'), null],
      'docs/elsewhere.md': [null, page('0.7')],
      'docs/reworded.md': [page('0.7'), page('0.7', 'New words.')],
      'docs/own.md': [page('0.7'), page('0.8')],
      'test/guides/own.test.ts': "open('docs/own.md')",
      'test/guides/reworded.test.ts': "open('docs/reworded.md')",
    })
    expect(testsOf(edits)).toEqual([SAMPLES_TEST, 'test/guides/own.test.ts'])
    copyAsReleased(cwd, 'HEAD', copy)
    dropUneditedGuides(copy, edits)
    const read = (file: string) => readFileSync(path.join(copy, file), 'utf8')
    expect(read(LIST_OF_GUIDES)).toBe(listOf('edited', 'moved'))
    expect([read('docs/edited.md'), read('docs/moved.md')]).toEqual([page('0.7'), page('0.7')])
  })

  it('knows where the samples of the guides are run', () => {
    expect(readFileSync(path.join(root, SAMPLES_TEST), 'utf8')).toContain('GUIDES')
    expect(readFileSync(path.join(root, LIST_OF_GUIDES), 'utf8')).toContain(
      "  'docs/build/jobs.md',\n",
    )
  })
})

it('finds uncommitted breaks that edits of tests and helpers hide', () => {
  const { cwd, copy, edits } = repositoryOf({
    'package.json': '{ "type": "module" }',
    'tsconfig.json': '{ "compilerOptions": { "allowImportingTsExtensions": true } }',
    'vitest.config.ts': "export default { test: { globals: true, exclude: ['**/omitted*'] } }",
    'src/limit.ts': ['export const limit = 1', "export * from './untracked.ts'"],
    'src/untracked.ts': [null, 'export const limit = 2'],
    'src/gone.ts': ['', null],
    'src/gone.test.ts': ["import './gone.ts'", null],
    'test/omitted.test.ts': EDITED,
    'test/helper.ts': [
      "import { limit } from '../src/limit.ts'\n// @ts-expect-error\nlimit satisfies 2\nexport const wanted = 1",
      'export const wanted = 2',
    ],
    'test/limit.test.ts': `import { limit } from '../src/limit.ts'
      import { wanted } from './helper.ts'
      it('stays', () => expect(limit).toBe(wanted))
      it('stays', () => expect(limit).toBeGreaterThan(0))`,
  })
  copyAsReleased(cwd, 'HEAD', copy)
  const results = [...compileTypeTests(copy, edits), ...runVitest(copy, testsOf(edits))]
  expect(Object.fromEntries(results.map(({ test, state }) => [test, state]))).toEqual({
    'src/gone.test.ts': 'failed',
    'test/helper.ts > compiles': 'failed',
    'test/limit.test.ts > stays': 'failed',
    'test/limit.test.ts > stays (2)': 'passed',
    'test/omitted.test.ts': 'failed',
  })
})

describe('judgements', () => {
  const judged = (test: string) => ({ test, verdict: 'wording', reason: 'The message is clearer.' })
  const failed = (test: string) => ({ test, state: 'failed', details: '' }) as const
  const edit = { file: 'helper.ts', hash: 'one', tests: ['a.ts', 'spared.ts'] }
  const none = { release: '0.7.0', failures: [], harmlessEdits: [] }

  it('accept only the failures that they name, and become stale when those end', () => {
    const failures = ['a.ts > old', 'a.ts > fixed', 'spared.ts > old', 'unedited.ts'].map(judged)
    const fixed = { test: 'a.ts > fixed', state: 'passed', details: '' } as const
    const results = [failed('a.ts > old'), failed('a.ts > new'), fixed]
    expect(newFailures({ ...none, failures }, results)).toEqual([failed('a.ts > new')])
    expect(staleJudgements({ ...none, failures }, [edit], results)).toEqual([
      'a.ts > fixed no longer fails.',
      'unedited.ts no longer fails.',
    ])
  })

  it('of an edit hold until the file changes again', () => {
    const judgements = withHarmless(none, [edit], 'It polls more often.')
    const later = { ...edit, hash: 'two' }
    expect([isHarmless(judgements, edit), isHarmless(judgements, later)]).toEqual([true, false])
    expect(staleJudgements(judgements, [edit], [])).toEqual([])
    expect(staleJudgements(judgements, [later], [])).toHaveLength(1)
  })

  it('need a reason, and cannot accept a break', () => {
    const parse = (change: object) =>
      parseJudgements(JSON.stringify({ ...none, failures: [{ ...judged('a.ts'), ...change }] }))
    expect(() => parse({ verdict: 'break' })).toThrow(/verdict/)
    expect(() => parse({ reason: '' })).toThrow(/reason/)
  })
})
