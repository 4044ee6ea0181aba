import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { editedTests } from '../../scripts/released-tests.ts'

it('finds the released tests that have lost a line, also in a file that they import', () => {
  const cwd = mkdtempSync(path.join(tmpdir(), 'mpreg-repository-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.com']
  const git = (...args: string[]) => execFileSync('git', [...author, ...args], { cwd }).toString()
  function commit(files: Record<string, string | null>): string {
    mkdirSync(path.join(cwd, 'test/jobs'), { recursive: true })
    for (const [name, text] of Object.entries(files))
      if (text === null) rmSync(path.join(cwd, 'test', name))
      else writeFileSync(path.join(cwd, 'test', name), text)
    git('add', '--all')
    git('commit', '--quiet', '--no-gpg-sign', '--message=change')
    return git('rev-parse', 'HEAD').trim()
  }
  git('init', '--quiet')
  const release = commit({
    'edited.test.ts': 'old\n',
    'edited.long.test.ts': 'old\n',
    'deleted.system.test.ts': 'old\n',
    'extended.test.ts': 'old\n',
    'promises.ts': 'old\n',
    'jobs/all.ts': "export * from '../promises.ts'\n",
    'jobs/importing.test.ts': "import { all } from './all.ts'\n",
  })
  commit({
    'edited.test.ts': 'new\n',
    'edited.long.test.ts': 'new\n',
    'deleted.system.test.ts': null,
    'extended.test.ts': 'old\nnew\n',
    'promises.ts': 'new\n',
    'added.test.ts': 'new\n',
  })
  expect(editedTests(cwd, release)).toEqual([
    'test/deleted.system.test.ts',
    'test/edited.test.ts',
    'test/jobs/importing.test.ts',
  ])
})
