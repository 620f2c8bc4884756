
groups:
  - name: shop
    rules:
      - {alert: Errors, expr: 'sum(rate(request_finished_total{outcome!="ok"}[2m])) > 0.1'}
