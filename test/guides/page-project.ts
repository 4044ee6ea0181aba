/**
 * The project folder of a reader who follows a guide. The package is installed, and every file that
 * the guide says to save is present.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { root } from '../../scripts/bootstrap.mjs'
import { freePorts } from '../../src/tools/testing/index.ts'
import { type Running, startCommand } from '../support/run-mpreg.ts'

interface Block {
  readonly language: string
  readonly text: string
  /**
   * The file name under which to save the block. It comes from the preceding sentence, which ends
   * in "as `NAME`:".
   */
  readonly saved: string | undefined
}

export class PageProject {
  readonly folder: string
  readonly #base = mkdtempSync(path.join(tmpdir(), 'mpreg-page-'))
  /** Maps each port that the guide mentions to the free port that replaces it. */
  readonly #ports: ReadonlyMap<number, number>
  readonly #blocks: readonly Block[]
  readonly #started: Running[] = []

  /**
   * @param page The guide, or several pages that are read as one.
   * @param ports The ports that the guide mentions.
   */
  static async open(page: string | string[], ports: readonly number[]): Promise<PageProject> {
    const free = await freePorts(ports.length)
    const replaced = new Map(ports.map((port, at) => [port, free[at] as number]))
    return new PageProject([page].flat(), replaced)
  }

  private constructor(pages: readonly string[], ports: ReadonlyMap<number, number>) {
    this.#ports = ports
    this.folder = path.join(this.#base, 'project')
    const text = pages.map((page) => readFileSync(path.join(root, page), 'utf8')).join('\n')
    this.#blocks = blocksOf(text.replace(/\b\d{4}\b/g, (port) => `${ports.get(+port) ?? port}`))
    this.#install()
    for (const { saved, text } of this.#blocks) {
      if (saved !== undefined) writeFileSync(path.join(this.folder, saved), text)
    }
  }

  /** Returns the free port that replaces a port mentioned in the guide. */
  port(named: number): number {
    const port = this.#ports.get(named)
    if (port === undefined) throw new Error(`port ${named} was not given to PageProject.open`)
    return port
  }

  /** Returns the first code block in the given language that contains `words`. */
  block(language: string, words = ''): string {
    const found = this.#blocks.find((one) => one.language === language && one.text.includes(words))
    if (found === undefined) throw new Error(`the page has no ${language} block with '${words}'`)
    return found.text
  }

  start(command: string, ...args: readonly string[]): Running {
    const folders = [path.dirname(process.execPath), path.join(root, 'bin'), process.env.PATH]
    const env = { PATH: folders.join(path.delimiter) }
    const running = startCommand(command, args, { cwd: this.folder, env })
    this.#started.push(running)
    return running
  }

  /**
   * Runs a command to completion and returns its standard output.
   * @throws Error If the command fails.
   */
  async run(command: string, ...args: readonly string[]): Promise<string> {
    const { code, stderr, stdout } = await this.start(command, ...args).finished
    if (code !== 0) throw new Error(`${command} ${args.join(' ')}: ${code}\n${stdout}${stderr}`)
    return stdout
  }

  /** Runs a shell script, and stops at the first command that fails. */
  shell(script: string): Promise<string> {
    return this.run('sh', '-ec', script)
  }

  /** Kills all processes that this project started, and removes its folder. */
  async close(): Promise<void> {
    for (const running of this.#started) running.process.kill('SIGKILL')
    await Promise.all(this.#started.map(({ finished }) => finished))
    rmSync(this.#base, { recursive: true, force: true })
  }

  /**
   * Links the sources into the project as the package `mpreg`. Node.js finds all other packages in
   * the parent folder.
   */
  #install(): void {
    const installed = path.join(this.folder, 'node_modules', 'mpreg')
    mkdirSync(installed, { recursive: true })
    symlinkSync(path.join(root, 'node_modules'), path.join(this.#base, 'node_modules'))
    symlinkSync(path.join(root, 'src'), path.join(installed, 'src'))
    const manifest = readFileSync(path.join(root, 'package.json'), 'utf8')
    const ofSources = manifest.replace(/"\.\/dist\/([^"]+)\.js"/g, '"./src/$1.ts"')
    writeFileSync(path.join(installed, 'package.json'), ofSources)
    writeFileSync(path.join(this.folder, 'package.json'), '{ "type": "module" }')
  }
}

function blocksOf(page: string): Block[] {
  const blocks = page.matchAll(/(?:as\s`([\w.-]+)`:\n\n)?^```(\w+)\n(.*?)^```$/gms)
  return [...blocks].map(([, saved, language = '', text = '']) => ({ language, text, saved }))
}
