"""Registers two versions of a toy model named `sepsis`, for trying Althing with MLflow.

It predicts from temperature and pulse, and its data is invented: do not use it for medical decisions.
"""

import mlflow
from sklearn.linear_model import LogisticRegression

PATIENTS = [[36.6, 70], [37.0, 80], [39.2, 115], [39.8, 130]]
HAS_SEPSIS = [0, 0, 1, 1]

for inverse_regularization in (1.0, 0.1):
    model = LogisticRegression(C=inverse_regularization).fit(PATIENTS, HAS_SEPSIS)
    with mlflow.start_run():
        # Naming the requirements saves MLflow from loading the model in another process to infer them.
        mlflow.sklearn.log_model(model, name="model", registered_model_name="sepsis", pip_requirements=["scikit-learn"])
