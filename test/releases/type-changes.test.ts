/** Each case has a use, so the compiler itself confirms whether the change breaks a program. */
import { afterAll, expect, it } from 'vitest'
import { CompiledProject } from './compiled-project.ts'

/** `«old¦new»` marks the edit of the declaration. A harmless edit has no finding. */
const CASES: readonly (readonly [declaration: string, use: string, finding?: string])[] = [
  ['function X(): { a: 1 }«¦ & { b: 1 }»', 'let x = X(); x = { a: 1 }', 'X().b is now required'],
  ['function X(): Promise<{ a«¦?»: 1 }>', 'const a: 1 = (await X()).a', 'X().a is now optional'],
  ['function X(): (1«¦ | 2»)[]', 'const all: 1[] = X()', 'X() can now be 2'],
  ['function X(a: 1« | 2¦»): void', 'X(2)', 'X(a) can no longer be 2'],
  ['function X(a«?¦»: unknown): void', 'X()', 'X(a) is now required'],
  ['function X(«a: 1¦»): void', 'X(1)', 'X(a) is gone'],
  ['function X<T extends 1« | 2¦»>(a: T): void', 'X(2)', 'X(a)<T> can no longer be 2'],
  ['function X<T>(a: T): T extends 1 ? «2¦3» : 0', 'const b: 2 = X<1>(1)', 'X() was 2, and is 3'],
  ['const «X¦Y»: 1', 'X', 'X is gone'],
  ['const X: { «a?: 1¦» }', 'X.a', 'X.a is gone'],
  ['const X: { «¦readonly» a: 1 }', 'X.a = 1', 'X.a is now read-only'],
  ['const X: Record<string, «1¦2»>', 'X.a = 1', 'X[] was 1, and is 2'],
  ['class X { constructor(«¦a: 1») }', 'new X()', 'X(a) is now required'],
  [
    'interface X { f(a: 1«¦ | null»): 1 }',
    'const x: X = { f: (a) => a }',
    'X.f(a) can now be null',
  ],
  [
    'interface X { «¦f(a: 2): 2;» f(): 1 }',
    'const x: X = { f: () => 1 }',
    'X.f has a new signature',
  ],
  ['interface X { on: («¦a: 1») => void }', '(x: X) => x.on()', 'X.on(a) is now required'],
  ['type X = { k: 1 } | { k: 2; «¦b: 1» }', 'const x: X = { k: 2 }', 'X.b is now required'],
  ['interface X { a: 1; «¦b?: 1» }', 'const x: X = { a: 1 }'],
  ['interface X { f(«¦a?: 1»): 1 }', 'const x: X = { f: () => 1 }; x.f()'],
  ['interface X«¦<T = 1>» { a?: «1¦T» }', 'const x: X = { a: 1 }'],
  ['function X<T extends 1«¦ | 2»>(a: T): T', 'X(1)'],
  ['«¦function X(a: 2): 2; export declare» function X(): 1', 'const a: ReturnType<typeof X> = X()'],
  ['class X { #a; «¦b(): void» }', 'let x = new X(); x = new X()'],
]

const files: Record<string, string> = {}
const cases = CASES.map(([declaration, use, finding], at) => {
  const imported = /^(interface|type)/.test(declaration) ? 'type X' : 'X'
  for (const [side, part] of Object.entries({ old: '$1', now: '$2' })) {
    files[`${side}/${at}.ts`] = `export declare ${declaration.replace(/«(.*?)¦(.*?)»/g, part)}`
    files[`${side}/use-${at}.ts`] = `import { ${imported} } from './${at}.ts'; ${use}`
  }
  return { name: 'case', old: `./old/${at}.ts`, now: `./now/${at}.ts`, at, declaration, finding }
})
const project = new CompiledProject(cases, files)
afterAll(() => project.close())

it.for(cases)('agrees with the compiler about $declaration', (one) => {
  const scope = {
    isOurs: (file: string) => file.includes('/project/old/'),
    isInternal: () => false,
  }
  expect(project.errorsOf(`old/use-${one.at}.ts`)).toEqual([])
  expect(project.errorsOf(`now/use-${one.at}.ts`).length > 0).toBe(one.finding !== undefined)
  expect(project.compare([one], scope).changes).toEqual(one.finding ? [`case: ${one.finding}`] : [])
})
