import { auditTexts } from '../../apis/pages/browser/text/audit-texts.js';
import { balanceTexts } from '../../apis/pages/browser/text/balance-texts.js';
import { operationTexts } from '../../apis/pages/browser/text/operation-texts.js';
import { commandTexts } from '../../apis/pages/browser/text/command-texts.js';
import { correctionTexts } from '../../apis/pages/browser/text/correction-texts.js';
import { knownTexts } from '../../apis/pages/browser/text/known-texts.js';
import { deskTexts } from '../../apis/pages/browser/text/desk-texts.js';
import { letterTexts } from '../../apis/pages/browser/text/letter-texts.js';
import { listTexts } from '../../apis/pages/browser/text/list-texts.js';
import { liveTexts } from '../../apis/pages/browser/text/live-texts.js';
import { kindTexts } from '../../apis/pages/browser/text/kind-texts.js';
import { queueTexts } from '../../apis/pages/browser/text/queue-texts.js';
import { scheduleTexts } from '../../apis/pages/browser/text/schedule-texts.js';
import { schedulerTexts } from '../../apis/pages/browser/text/line-texts.js';

/** All texts of the library's pages, without those of plugins. */
export const LIBRARY_TEXTS = {
  ...deskTexts,
  ...auditTexts,
  ...balanceTexts,
  ...operationTexts,
  ...commandTexts,
  ...correctionTexts,
  ...knownTexts,
  ...letterTexts,
  ...listTexts,
  ...schedulerTexts,
  ...scheduleTexts,
  ...liveTexts,
  ...kindTexts,
  ...queueTexts,
};
