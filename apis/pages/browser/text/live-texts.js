import { overviewTexts } from './overview-texts.js';
import { texts } from './texts.js';

/** UI strings for the home page. @satisfies {import('./texts.js').Texts} */
export const liveTexts = {
  ...texts,
  ...overviewTexts,

  'totals.title': ['Totals', 'Totais'],
  'totals.stored': ['Stored', 'Gravadas'],
  'totals.waiting': ['Waiting', 'Em espera'],
  'totals.waiting.all': ['with running and scheduled', 'inclui em execução e agendadas'],
  'totals.dead': ['Dead letters', 'Mortas'],
  'totals.dead.none': ['none', 'nenhuma'],
  'totals.dead.discarded': ['{n} discarded', '{n} {descartada|descartadas}'],
  'totals.rate': ['Attempts/s', 'Tentativas/s'],
  'totals.rate.note': ['{rate}/s stored', '{rate}/s gravadas'],
  'totals.rate.quiet': ['no activity', 'sem atividade'],
  'totals.rate.away': ['unavailable', 'indisponível'],

  'empty.title': ['No messages yet', 'Nenhuma mensagem ainda'],
  'empty.how': [
    'To send a first message, run this in a terminal:',
    'Para enviar uma primeira mensagem, execute em um terminal:',
  ],
  'empty.copy': ['Copy the command', 'Copiar o comando'],
  'empty.copied': ['Copied', 'Copiado'],
  'empty.then': [
    'Messages appear here as they are processed; there is no need to reload.',
    'As mensagens aparecem aqui à medida que são processadas; não é preciso recarregar.',
  ],

  'flow.title': ['Flow', 'Fluxo'],
  'flow.note': [
    'From the sources to the destination, with current rates',
    'Das origens ao destino, com as taxas atuais',
  ],
  'flow.picture': [
    'Diagram: the sources publish messages to a queue. An attempt stores the message in the destination database, schedules a retry, or creates a dead letter.',
    'Diagrama: as origens publicam mensagens em uma fila. Uma tentativa grava a mensagem no banco de destino, agenda outra tentativa ou cria uma mensagem morta.',
  ],
  'flow.queue': ['Queue', 'Fila'],
  'flow.queue.ready': ['{n} ready', '{n} {pronta|prontas}'],
  'flow.queue.unknown': ['unavailable', 'indisponível'],
  'flow.attempts': ['Attempts', 'Tentativas'],
  'flow.retry': ['Retries', 'Novas tentativas'],
  'flow.retry.count': ['{n} waiting', '{n} em espera'],
  'flow.destination': ['Destination', 'Destino'],
  'flow.destination.count': ['{n} stored', '{n} {gravada|gravadas}'],
  'flow.dead': ['Dead letters', 'Mensagens mortas'],
  'flow.dead.count': ['{n} dead', '{n} {morta|mortas}'],
  'flow.sources.more': ['and {n} more {source|sources}', 'e mais {n} {origem|origens}'],
  'flow.source.settled': ['{n} processed', '{n} {processada|processadas}'],
  'flow.rate': ['{rate}/s', '{rate}/s'],
  'flow.table': ['Show as a table', 'Mostrar como tabela'],
  'flow.table.part': ['Component', 'Componente'],
  'flow.table.number': ['Count', 'Quantidade'],
  'flow.table.rate': ['Messages per second', 'Mensagens por segundo'],

  'chart.outcomes': ['Recent outcomes', 'Resultados recentes'],
  'chart.outcomes.note': ['attempts per {seconds} s', 'tentativas a cada {seconds} s'],
  'chart.minute': ['Minute', 'Minuto'],
  'chart.needed': ['Attempts needed', 'Tentativas necessárias'],
  'chart.needed.attempt': ['Attempt', 'Tentativa'],
  'chart.needed.messages': ['Messages', 'Mensagens'],
  'chart.needed.none': ['No messages stored yet.', 'Nenhuma mensagem gravada ainda.'],
  'chart.reasons': ['Dead letters by reason', 'Mensagens mortas por motivo'],
  'chart.reasons.reason': ['Reason', 'Motivo'],
  'chart.reasons.count': ['Dead letters', 'Mensagens mortas'],
  'chart.reasons.none': ['No dead letters.', 'Nenhuma mensagem morta.'],
  'chart.now': ['now', 'agora'],

  'messages.kind': ['Show the attempts of', 'Mostrar as tentativas de'],
  'messages.of-kind': [
    'newest first; only a sample while the system is busy',
    'as mais recentes primeiro; só uma amostra quando o sistema está ocupado',
  ],
  'messages.some': [
    'a sample of the {n} {attempt|attempts} of the last few minutes',
    'uma amostra de {n} {tentativa|tentativas} dos últimos minutos',
  ],
  'messages.quiet': ['New attempts appear here.', 'Novas tentativas aparecem aqui.'],
  'quiet.lately': ['No attempts in the last few minutes.', 'Nenhuma tentativa nos últimos minutos.'],
  'quiet.since': [
    'The live feed started at {time} and has seen no attempts since. The totals include earlier messages.',
    'Os dados ao vivo começaram às {time}, e não houve tentativas desde então. Os totais incluem as mensagens anteriores.',
  ],
  'quiet.away': ['Attempts cannot be shown right now.', 'Não é possível mostrar as tentativas agora.'],
};
