import { testAnswerStories } from './answer-stories.ts'

// Workflows cost most, so only the second story has an odd seed.
testAnswerStories((index) => [index === 1 ? 1 : 2 * index])
