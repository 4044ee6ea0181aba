/**
 * The grammar of `show`, `trace` and `watch`, and the requests that these commands send to the
 * node.
 */
import { answerFailure, bodyOf } from '../monitoring/answers.ts'
import type { MonitorClient } from '../monitoring/client.ts'
import { bodyText } from '../output/body-output.ts'
import { textAt } from '../output/json-value.ts'
import { UsageError } from '../output/outcome.ts'
import { notice } from '../output/remark.ts'
import { watch } from '../terminal/watch.ts'
import { linesOf, missingFrom, tableOf } from './answer-text.ts'
import type { LiveNames } from './live-names.ts'
import { type Asked, numberStep, type Step, type StepValue, type StepWord } from './step.ts'
import type { Subject } from './subjects.ts'

/** A request for a subject, as a path and its query parameters. */
interface Question {
  readonly subject: Subject
  readonly path: string
  readonly query: URLSearchParams
}

type Shown = (question: Question, asked: Asked) => Promise<void>

/** Returns the grammar step that selects one of the subjects and then accepts its filters. */
export function showStep(subjects: readonly Subject[], names: LiveNames): Step {
  return { words: wordsFor(subjects, names, show) }
}

/**
 * Like `showStep`, but repeats the request. `every` sets the interval and `times` sets the number
 * of repetitions.
 */
export function watchStep(subjects: readonly Subject[], names: LiveNames): Step {
  const repeated = (interval: number, count?: number): Shown => {
    return async (question, asked) =>
      watch(count === undefined ? { interval } : { interval, count }, {
        clears: true,
        title: question.subject.name,
        look: () => show(question, { ...asked, print: asked.printLive }),
      })
  }
  return {
    words: wordsFor(subjects, names, repeated(EVERY_SECONDS), (question) => [
      {
        word: 'every',
        about: `Seconds between refreshes; default: ${EVERY_SECONDS}`,
        next: () =>
          numberStep((every) => ({
            words: [
              {
                word: 'times',
                about: 'Number of refreshes; default: until Ctrl-C',
                next: () =>
                  numberStep((times) => ({
                    run: (asked) => repeated(every, Math.ceil(times))(question, asked),
                  })),
              },
            ],
            run: (asked) => repeated(every)(question, asked),
          })),
      },
    ]),
  }
}

const EVERY_SECONDS = 2

type Further = (question: Question) => readonly StepWord[]

function wordsFor(
  subjects: readonly Subject[],
  names: LiveNames,
  shown: Shown,
  further: Further = () => [],
): StepWord[] {
  const grammar = new SubjectGrammar(names, shown, further)
  return subjects.map((subject) => ({
    word: subject.name,
    about: subject.about,
    isWhole: subject.isWhole === true,
    next: () => grammar.first(subject),
  }))
}

/** Builds the grammar for the names, filters and switches that can follow a subject. */
class SubjectGrammar {
  readonly #names: LiveNames
  readonly #shown: Shown
  readonly #further: Further

  constructor(names: LiveNames, shown: Shown, further: Further) {
    this.#names = names
    this.#shown = shown
    this.#further = further
  }

  first(subject: Subject): Step {
    const { named, parts = {}, path } = subject
    const [plain = '', given] = (path ?? '').split('?')
    const question = { subject, path: plain, query: new URLSearchParams(given) }
    const isWhole = path !== undefined && (named === undefined || named.isOptional === true)
    const whole = isWhole ? this.#narrowed(question) : {}
    const others = Object.entries(parts).map(([word, other]) => ({
      word,
      about: '',
      next: () => this.#narrowed({ ...question, path: other }),
    }))
    return {
      ...whole,
      words: [...others, ...(whole.words ?? [])],
      ...(named !== undefined && { value: this.#nameOf(named, question) }),
    }
  }

  #nameOf({ kind, parameter }: NonNullable<Subject['named']>, question: Question): StepValue {
    return {
      what: `a ${kind}`,
      names: () => this.#names.of(kind),
      next: async (name) => {
        if (parameter !== undefined) return this.#narrowed(withParameter(question, parameter, name))
        const part = await pathOf(kind, name, this.#names)
        return this.#narrowed({ ...question, path: pathWith(question.path, part) })
      },
    }
  }

  #narrowed(question: Question): Step {
    const { filters = {}, switches = {} } = question.subject
    return {
      words: [
        ...Object.entries(switches).map(([word, [parameter, value]]) => ({
          word,
          about: 'Only the entries that match',
          next: () => this.#narrowed(withParameter(question, parameter, value)),
        })),
        ...Object.entries(filters).map(([word, parameter]) => ({
          word,
          about: word === 'limit' ? 'At most this many rows' : `Only with this ${word}`,
          next: (): Step => ({
            value: {
              what: `a value for ${word}`,
              names: async () => (LISTED.has(word) ? this.#names.of(word) : []),
              next: (value) => this.#narrowed(withParameter(question, parameter, value)),
            },
          }),
        })),
        ...this.#further(question),
      ],
      run: (asked) => this.#shown(question, asked),
    }
  }
}

/** The filters whose values can be completed with names from the fabric. */
const LISTED: ReadonlySet<string> = new Set(['cluster', 'node'])

/**
 * Returns the path segments that identify a resource. A queue needs two: its cluster and its name.
 * @throws {UsageError} If a queue name without a cluster is unknown or ambiguous.
 */
async function pathOf(kind: string, name: string, names: LiveNames): Promise<string> {
  if (kind !== 'queue') return encodeURIComponent(name)
  const found = (await names.of(kind)).filter((one) => one.endsWith(`/${name}`))
  const [whole = ''] = name.includes('/') ? [name] : found
  if (whole === '' || found.length > 1) {
    const advice = found.length > 1 ? found.join(', ') : "'show catalog queues' lists all"
    throw new UsageError(`Name the queue as CLUSTER/NAME: ${advice}.`)
  }
  const slash = whole.indexOf('/')
  return [whole.slice(0, slash), whole.slice(slash + 1)].map(encodeURIComponent).join('/')
}

const OWN = '{own}'

function pathWith(path: string, name: string): string {
  return path.includes(OWN) ? path.replace(OWN, name) : `${path}/${name}`
}

/**
 * Builds the full request path. If the user named no node, `{own}` is replaced by the id of the
 * connected node.
 */
async function wholePath({ path, query }: Question, client: MonitorClient): Promise<string> {
  const search = query.size === 0 ? '' : `?${query}`
  if (!path.includes(OWN)) return path + search
  const id = textAt(await bodyOf(client, '/mgmt/v1/whoami'), 'node', 'node_id') ?? ''
  return pathWith(path, encodeURIComponent(id)) + search
}

function withParameter(question: Question, parameter: string, value: string): Question {
  const query = new URLSearchParams(question.query)
  query.append(parameter, value)
  return { ...question, query }
}

async function show(question: Question, asked: Asked): Promise<void> {
  const { client, format, isFiltered } = asked
  const { subject } = question
  const answer = await client.getJson(await wholePath(question, client))
  if (format === 'json') asked.print(bodyText(answer.text, 'json'))
  if (answer.status !== 200) throw answerFailure(answer)
  if (format === 'json') return
  // Filters get the compact format, because a table row is hard to read without its header.
  const isCompact = isFiltered || format === 'compact'
  asked.print(
    isCompact ? linesOf(answer, subject, isFiltered) : await tableOf(answer, subject, client),
  )
  const missing = missingFrom(answer, subject)
  if (missing.length > 0) notice(...missing)
}
