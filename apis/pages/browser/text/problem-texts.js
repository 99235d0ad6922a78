/** UI strings for the problems that the overview reports. @satisfies {import('./texts.js').Texts} */
export const problemTexts = {
  'problem.broker_unavailable': ['The message broker is unavailable.', 'O broker de mensagens está indisponível.'],
  'problem.broker_blocked': ['The message broker has raised an alarm.', 'O broker de mensagens disparou um alarme.'],
  'problem.destination_unwritable': ['The destination takes no writes.', 'O destino não aceita gravações.'],
  'problem.broker_mismatch': ['Processes disagree about the broker.', 'Os processos divergem quanto ao broker.'],
  'problem.config_mismatch': ['Processes have different configs.', 'Os processos têm configurações diferentes.'],
  'problem.ignored_option': ['An option has a wrong name.', 'Uma opção tem um nome errado.'],
  'problem.data_lost': ['A server has lost data.', 'Um servidor perdeu dados.'],
  'problem.not_ready': ['Process {name} is not ready.', 'O processo {name} não está pronto.'],
  'problem.stalled': ['No progress for {age}: {name}', 'Sem progresso há {age}: {name}'],
  'problem.source_unavailable': ['Source {name} does not respond.', 'A origem {name} não responde.'],
  'problem.source_outdated': ['Source {name} needs an update.', 'A origem {name} precisa de uma atualização.'],
  'problem.queue_unavailable': ['Queue {name} cannot be read.', 'Não é possível ler a fila {name}.'],
  'problem.queue_left_alone': ['Queue {name} is not being read.', 'A fila {name} não está sendo lida.'],
  'problem.queue_flooded': [
    'We hold too many letters from queue {name}, and leave the rest in RabbitMQ.',
    'Temos mensagens demais da fila {name} e deixamos as restantes no RabbitMQ.',
  ],
  'problem.never_died': [
    'We hold messages of queue {name} that never died.',
    'Temos mensagens da fila {name} que nunca falharam.',
  ],
  'problem.fate_unknown': [
    'The fate of {n} {letter|letters} of queue {name} is unknown.',
    'O desfecho de {n} {mensagem|mensagens} da fila {name} é desconhecido.',
  ],
  'problem.redrive_waiting': ['A redrive is waiting:', 'Um reenvio está aguardando:'],
  'problem.service_failing': [
    'The service of queue {name} has rejected many messages.',
    'O serviço da fila {name} rejeitou muitas mensagens.',
  ],
  'problem.retries_waiting': ['Retries are waiting for', 'Novas tentativas aguardam'],
  'problem.retries_endless': [
    'Queue {name} gets retries without a break.',
    'A fila {name} recebe novas tentativas sem parar.',
  ],
  'problem.retries_paused': [
    'The retries of queue {name} have been paused for {age}, by',
    'As novas tentativas da fila {name} estão pausadas há {age}, por',
  ],
  'problem.known_escalated': [
    'Known cause {name} has escalated, so its letters count again:',
    'A causa conhecida {name} se agravou, e suas mensagens voltam a contar:',
  ],
  'problem.retries_stopped': [
    'The retries of queue {name} have been stopped for {age}, by',
    'As novas tentativas da fila {name} estão interrompidas há {age}, por',
  ],
  'problem.harmful_policy': [
    'A policy of RabbitMQ can drop our messages.',
    'Uma política do RabbitMQ pode descartar nossas mensagens.',
  ],
  'problem.no_consumer': ['No consumer reads lane {name}.', 'Nenhum consumidor lê a fila {name}.'],
  'problem.lane_held': ['Lane {name} has waited for {detail} for {age}.', 'A fila {name} aguarda {detail} há {age}.'],
  'problem.lane_paused': ['{detail} paused lane {name} {age} ago.', '{detail} pausou a fila {name} há {age}.'],
  'problem.groups_held': ['{n} {group is|groups are} held.', '{n} {grupo está suspenso|grupos estão suspensos}.'],
  'problem.dead_letters': ['{n} dead {letter|letters}.', '{n} {mensagem morta|mensagens mortas}.'],
  'problem.cause': ['{n} died of:', '{n} {morreu|morreram} por:'],
  'problem.waits_blocked': [
    '{n} {message waits|messages wait} for a dead letter. Redrive or discard it, or end the wait.',
    '{n} {mensagem aguarda|mensagens aguardam} uma mensagem morta. Reenvie-a, descarte-a ou encerre a espera.',
  ],
  'problem.unknown_steps': [
    'No consumer can continue the steps of {n} {message|messages}.',
    'Nenhum consumidor pode continuar as etapas de {n} {mensagem|mensagens}.',
  ],
  'problem.blocked': [
    '{n} {message waits|messages wait} behind a dead letter.',
    '{n} {mensagem aguarda|mensagens aguardam} atrás de uma mensagem morta.',
  ],
  'problem.failing': ['The last {n} attempts failed.', 'As últimas {n} tentativas falharam.'],
  'problem.crashing': [
    'A {name} process has crashed or was killed {n} times in a row.',
    'Um processo {name} caiu ou foi encerrado à força {n} vezes seguidas.',
  ],
  'problem.late': ['A message has waited for {age}.', 'Uma mensagem aguarda há {age}.'],
  'problem.schedule_overdue': ['The next run is {age} overdue.', 'A próxima execução está {age} atrasada.'],
  'problem.not_configured': [
    '{n} {message waits|messages wait}, but the config does not have this kind.',
    '{n} {mensagem aguarda|mensagens aguardam}, mas a configuração não tem este tipo.',
  ],
  'problem.table_stopped': ['Table {name} has stopped.', 'A tabela {name} parou.'],
  'problem.differences': [
    '{n} {row|rows} of {name} {differs|differ} from the destination.',
    '{n} {linha|linhas} de {name} {diverge|divergem} do destino.',
  ],
  'problem.drift': ['The columns of {name} differ from its copy.', 'As colunas de {name} diferem da cópia.'],
  'problem.column_waiting': [
    'A column of table {name} waits for a decision.',
    'Uma coluna da tabela {name} aguarda uma decisão.',
  ],
  'problem.unbalanced': ['Source {name} is not balanced.', 'O balanço da origem {name} não confere.'],
  'problem.check_failed': [
    'The health check is incomplete. The log of the web process says why.',
    'A verificação está incompleta. O log do processo web explica o motivo.',
  ],
  'problem.not_watched': [
    'Add the source of {name} to SOURCE_API_URLS.',
    'Inclua a origem de {name} em SOURCE_API_URLS.',
  ],
  'problem.lagging': ['Table {name} is {age} behind.', 'A tabela {name} está {age} atrasada.'],
};
