/**
 * `what happened at 03:12` and `show history NAME`, which `mpreg what` and `mpreg work` also ask.
 */
import { WORK_SPLITS } from '../../../core/wire/index.ts'
import { SUBJECT_SECONDS, type SubjectQuestion, WorkQuestions } from '../work/work-questions.ts'
import type { LiveNames } from './live-names.ts'
import { numberStep, type Step, type StepWord } from './step.ts'

/** Both words must be typed in full, so that `w` and `show h` keep their meaning in scripts. */
export const whatWord: StepWord = {
  word: 'what',
  about: 'what happened at 03:12: problems, changes and what moved',
  isWhole: true,
  next: () => ({
    words: [{ word: 'happened', about: 'At a local time', next: () => timeStep([]) }],
  }),
}

export function historyWord(names: LiveNames): StepWord {
  return {
    word: 'history',
    about: 'One function, queue or topic over time, with its usual range',
    isWhole: true,
    next: () => ({
      value: {
        what: 'a function, queue or topic',
        names: () => names.of('function'),
        next: (name) => historyStep({ name }),
      },
    }),
  }
}

function timeStep(words: readonly string[]): Step {
  return {
    value: { what: 'a time, such as at 03:12', next: (word) => timeStep([...words, word]) },
    run: async ({ client, format, print }) =>
      print(await new WorkQuestions(client, { format }).moment(words)),
  }
}

function historyStep(question: SubjectQuestion): Step {
  const splits = WORK_SPLITS.map((by) => ({
    word: by,
    about: '',
    next: () => historyStep({ ...question, by }),
  }))
  return {
    words: [
      { word: 'by', about: 'How to split it; default: by node', next: () => ({ words: splits }) },
      {
        word: 'last',
        about: `The time range in seconds; default: ${SUBJECT_SECONDS}`,
        next: () => numberStep((last) => historyStep({ ...question, last })),
      },
    ],
    run: async ({ client, format, print }) =>
      print(await new WorkQuestions(client, { format }).subject(question)),
  }
}
