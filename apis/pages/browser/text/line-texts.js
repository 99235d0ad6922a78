import { chooseLocale, createText } from './language.js';

/** UI strings for groups and scheduled messages, loaded on demand. @satisfies {import('./texts.js').Texts} */
export const schedulerTexts = {
  'line.lane': ['Lane', 'Fila'],
  'line.group': ['Group', 'Grupo'],
  'line.group.hidden': ['Log in to see the key', 'Entre para ver a chave'],
  'line.since': ['Since', 'Desde'],
  'line.waiting': ['Waiting', 'Em espera'],
  'line.message': ['Message', 'Mensagem'],
  'line.kind': ['Kind', 'Tipo'],
  'line.accepted': ['Accepted', 'Aceita'],
  'line.all': ['Show all', 'Mostrar todos'],
  'line.groups': ['{n} {group|groups}', '{n} {grupo|grupos}'],
  'line.messages': ['{n} {message|messages}', '{n} {mensagem|mensagens}'],
  'line.summary': ['Lane {lane} · since {time}', 'Fila {lane} · desde {time}'],

  'line.status.scheduled': ['Scheduled for {time}.', 'Agendada para {time}.'],
  'line.status.ready': ['Waiting for its turn.', 'Aguardando a sua vez.'],
  'line.status.running': ['A consumer is processing it.', 'Um consumidor está processando a mensagem.'],
  'line.status.retry': ['Its next attempt is due on {time}.', 'A próxima tentativa será em {time}.'],
  'line.status.waiting': ['It continues when its wait ends.', 'Ela continua quando a espera terminar.'],
  'line.status.behind': [
    'Waiting for an earlier message of its group or key.',
    'Aguardando uma mensagem anterior do seu grupo ou da sua chave.',
  ],
  'line.status.held': ['A handler has held its group.', 'Um handler suspendeu o seu grupo.'],
  'line.status.blocked': [
    'A dead letter blocks its group until an operator redrives or discards it.',
    'Uma mensagem morta bloqueia o seu grupo até que um operador a reenvie ou descarte.',
  ],
  'line.status.blocking': [
    'This dead letter blocks its group. A redrive runs it first, and a discard releases the group.',
    'Esta mensagem morta bloqueia o seu grupo. Um reenvio a executa primeiro, e um descarte libera o grupo.',
  ],
  'line.first': ['Show that message', 'Mostrar essa mensagem'],
  'line.service': ['Waiting for {service}.', 'Aguardando {service}.'],

  'blocked.title': ['Blocked groups', 'Grupos bloqueados'],
  'blocked.lead': [
    'A redrive runs the dead letter first. A discard releases its group.',
    'Um reenvio executa a mensagem morta primeiro. Um descarte libera o grupo.',
  ],
  'blocked.letter': ['Dead letter', 'Mensagem morta'],
  'blocked.behind': [
    '{n} {message waits|messages wait} behind it',
    '{n} {mensagem aguarda|mensagens aguardam} atrás dela',
  ],
  'blocked.behind.title': ['Messages behind the dead letter', 'Mensagens atrás da mensagem morta'],
  'blocked.behind.lead': ['They will run in this order.', 'Elas serão executadas nesta ordem.'],

  'held.title': ['Held groups', 'Grupos suspensos'],
  'held.lead': [
    'They continue automatically, and other groups are not affected.',
    'Eles continuam automaticamente, e os outros grupos não são afetados.',
  ],
  'held.release': ['Release group', 'Liberar grupo'],
  'held.released': ['The group was released.', 'O grupo foi liberado.'],
  'held.why': ['Reason', 'Motivo'],
  'held.until': ['Next try: {time}.', 'Próxima tentativa: {time}.'],

  'wait.for': ['Step {step} waits for {n} {message|messages}.', 'A etapa {step} aguarda {n} {mensagem|mensagens}.'],
  'wait.sleeps': ['Step {step} sleeps until {time}.', 'A etapa {step} está em pausa até {time}.'],
  'wait.ended': ['{ended} of {n} ended · Deadline: {time}', 'Encerradas: {ended} de {n} · Prazo: {time}'],
  'wait.blocked': [
    '{n} dead {letter holds|letters hold} this wait. Redrive or discard {it|them}.',
    '{n} {mensagem morta bloqueia|mensagens mortas bloqueiam} esta espera. Reenvie ou descarte.',
  ],
  'wait.holding': [
    'This dead letter holds a wait until its deadline. Redrive or discard it, or end the wait.',
    'Esta mensagem morta bloqueia uma espera até o prazo. Reenvie-a, descarte-a ou encerre a espera.',
  ],
  'wait.awaited': ['Waits for', 'Aguarda'],
  'wait.waiters': ['Awaited by', 'Aguardada por'],
  'wait.first': ['(first {n})', '(primeiras {n})'],
  'wait.not-arrived': ['Has not arrived', 'Ainda não chegou'],
  'wait.key': ['key {key}', 'chave {key}'],
  'wait.end.title': ['End this wait?', 'Encerrar esta espera?'],
  'wait.end.lead': [
    'It continues now, as if its deadline had passed.',
    'Ela continua agora, como se o prazo tivesse vencido.',
  ],
  'wait.end.submit': ['End the wait', 'Encerrar a espera'],
  'wait.cancel.lead': [
    'It will not continue, and cannot be restored. The messages that it waits for are not canceled.',
    'Ela não continuará e não poderá ser restaurada. As mensagens que ela aguarda não são canceladas.',
  ],

  'running.cancel.lead': [
    'Its handler is aborted, and its result is not stored. It cannot be restored.',
    'O handler é interrompido, e o resultado não é gravado. Ela não poderá ser restaurada.',
  ],

  'scheduled.run': ['Run now', 'Executar agora'],
  'scheduled.cancel.title': ['Cancel this message?', 'Cancelar esta mensagem?'],
  'scheduled.cancel.lead': [
    'It will not run, and cannot be restored.',
    'Ela não será executada e não poderá ser restaurada.',
  ],
  'scheduled.cancel.submit': ['Cancel message', 'Cancelar mensagem'],
  'scheduled.done.cancel': ['The message was canceled.', 'A mensagem foi cancelada.'],
  'scheduled.done.run': ['The message is due now.', 'A mensagem foi liberada para execução.'],
};

export const createSchedulerText = () => createText(schedulerTexts, chooseLocale(navigator.languages));
